# SPDX-License-Identifier: BSD-3-Clause
"""tools/soak: a small shop on one cluster with all features, for a long time.

    __main__     the command line, and the sandboxed process
    run          the periods of a run, their steps and their report
    deployment   the cluster's settings and ACL users; resharding and failovers
    shop         all clients, and the comparison of their records with the servers
    service      the base class of a client with an exact record of its data
    storefront   the services that use redis-py: cache, images, orders and their feed, products, sales
    web          the services of application.js: express-session and BullMQ
    database     PostgreSQL, the connectors, and the services of the two tables
    backup       keel-backup, and the restore
    monitor      samples of resources and counters; trend decides whether they grow
    controls     breaks each guarantee, to show that its check fails

The modules keel, backups, cluster_tool, encryption and store_databases are those of tests/e2e.
"""
