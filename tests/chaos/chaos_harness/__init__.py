# SPDX-License-Identifier: BSD-3-Clause
"""tools/chaos: operator actions and faults on real processes, under client load.

    __main__, launcher     the command line; one sandboxed process per seed
    plan, options, timing  what a seed selects
    time_limits            how long writes and replies may take during a fault
    replies                clients without a timeout, whose requests must all end
    run                    the steps of one seed, and which writes each step promises to keep
    actions/               what operators and faults do
    workload, driver       the client threads, and the writes of the ledger; pace slows them down during long waits
    clients                the clients that use redis-py; ioredis_client uses ioredis
    snapshot_load          saves and AOF rewrites during the actions; snapshot_settings selects each node's method
    tiers                  selects each node's tier, and checks that its values are cold
    migration              one atomic slot migration and its checks; migration_timing stops it at a chosen moment, and
                           migration_counts records the outcomes
    consistency/           the clients and checks of --consistency
    namespaces/            the clients and checks of --namespaces
    queries/               the clients and checks of --queries
    sites/                 the deployment, clients and checks of --sites
    kubernetes/            --kubernetes: the manifests and scripts of packaging/kubernetes under a simulated kubelet
    soak/                  tools/soak: a shop that uses all features together, for a long time
    ledger, checks         the record of all writes, and its comparison with the servers' data
    deployment             shards of nodes; voter_group, sentinel_group and cluster operate one topology each
    node, config, volume   one server process, its configuration and its file system
    network, sandbox       namespaces, addresses, names, partitions and slow links
    delay_line, wall_clock delayed packets; skewed clocks
    violation              failed checks, and waiting for a condition
"""
