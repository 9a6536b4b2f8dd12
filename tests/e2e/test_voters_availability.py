# SPDX-License-Identifier: BSD-3-Clause
"""A healthy majority of voters serves while a fault lasts. Settings have their defaults unless a test needs another value."""
import contextlib
import pathlib
import select
import shutil
import signal
import socket
import time

import pytest

from group import replication, together
from keel import free_port, keel_only, plain_only, stopped, wait_for
from levels import call, code, faulty_fsync, stalled_fsync
from resp import Closed
from slicing import fill
from surroundings import SmallDisk
from test_apply_queue import CONFIG as QUEUE_CONFIG, pinned
from test_voters import ready, state
from test_voters_membership import address, full_disk, listed_ports, problems, start_again, stop

pytestmark = [keel_only, plain_only]
VOTERS = {"consistency-voters": 3}
AOF = {"appendonly": "yes"}
AUTOMATIC = {"consistency-election-timeout": 1000}
WRITABLE = {"replica-read-only": "no"}
NEVER_CANDIDATE = {"replica-priority": 0}


def group(start, common=None, first=None, second=None, third=None, **options):
    """Three voters, with settings for all and for each. `options` are for the primary."""
    config = {**VOTERS, **(common or {})}
    servers = [start({**config, **(first or {})}, **options)]
    servers += [start({**config, "replicaof": address(servers[0]), **(own or {})}) for own in (second, third)]
    assert ready(servers) is servers[0]
    return servers


def configure(servers, settings):
    for server in servers:
        for name, value in settings.items():
            assert call(server, "CONFIG", "SET", name, value) == "OK"


def serving(servers, level="QUORUM", key="probe", value=1):
    """Waits until one of the servers confirms a write, and returns that server."""
    def confirms(server):
        try:
            return call(server, "CONSISTENCY", level, "SET", key, value) == "OK"
        except Closed:  # after a disk error
            return False
    return wait_for(lambda: next(filter(confirms, servers), None), 60, 0.05, "a confirmed write")


def test_a_primary_without_an_aof_restarts_at_once(start):
    servers = group(start)
    serving(servers, key="before")
    stop(servers[0])
    start_again(servers[0])
    assert call(serving(servers), "GET", "before") == b"1"
    ready(servers)


def test_all_restart_and_the_first_primary_lacks_a_write(start):
    servers = group(start, AOF)
    assert call(servers[0], "FAILOVER") == "OK"
    serving(servers[1:])
    stop(servers[0], signal.SIGTERM)
    serving(servers[1:], "STRONG", "before")
    for server in sorted(servers[1:], key=lambda one: replication(one)["role"]):
        stop(server, signal.SIGTERM)
    for server in servers:
        start_again(server)
    assert call(serving(servers, "STRONG"), "GET", "before") == b"1"
    ready(servers)


@pytest.mark.parametrize("is_in_transaction", [False, True])
def test_messages_to_a_restarted_primary_do_not_outweigh_a_confirmed_write(start, is_in_transaction):
    """Sentinels publish to it while it waits for votes. STRONG does not need the primary's own disk."""
    primary, *others = servers = group(start, AOF)
    aof, = pathlib.Path(primary.file("appendonlydir")).glob("*.incr.aof")
    serving([primary], "STRONG", "first")
    wait_for(lambda: b"first" in aof.read_bytes())
    older_aof = aof.read_bytes()
    serving([primary], "STRONG", "confirmed")
    with primary.client() as c:
        assert c.pipeline([["SET", "last", 1], ["WAITAOF", 0, 2, 0]])[1][1] == 2
    for server in servers:
        stop(server)
    aof.write_bytes(older_aof)
    start_again(primary)
    wait_for(lambda: primary.log().count("Ready to accept connections tcp") == 2)
    offset = replication(primary)["master_repl_offset"]
    message = ["PUBLISH", "channel", "x" * 10_000]
    with primary.client() as c:
        assert c.pipeline([["MULTI"], message, ["EXEC"]] if is_in_transaction else [message])[-1] in (0, [0])
    offset_after_message = replication(primary)["master_repl_offset"]
    for server in others:
        start_again(server)
    assert call(serving(servers, "STRONG"), "GET", "confirmed") == b"1"
    assert offset_after_message == offset


def test_the_only_candidate_is_behind_the_backlog(start):
    primary, behind, current = servers = group(start, AOF, third=NEVER_CANDIDATE)
    stop(behind, signal.SIGTERM)
    for key in range(4):
        serving([primary], key=key, value="x" * 1_000_000)
    stop(primary)
    start_again(behind, **AUTOMATIC)
    assert serving(servers[1:]) is behind
    assert call(behind, "EXISTS", 0, 1, 2, 3) == 4
    assert current.info("stats")["sync_full"] != "0"


def test_local_writes_do_not_make_a_restarted_voter_the_newest(start):
    primary, writable, _ = servers = group(start, AOF, second=WRITABLE)
    serving(servers, "STRONG", "k", "confirmed")
    wait_for(lambda: call(writable, "GET", "k"))
    assert call(writable, "SET", "k", "local" * 10_000) == "OK"
    for server in servers:
        stop(server, signal.SIGTERM)
    for server in (writable, primary):
        start_again(server, **{"repl-diskless-sync-delay": 0})
    start_again(servers[2])
    assert call(serving(servers), "GET", "k") == b"confirmed"


def block_snapshots(server):
    """Starts a BGSAVE that does not end, so the server cannot begin a full resync."""
    configure([server], {"rdb-key-save-delay": 1_000_000_000})
    assert call(server, "BGSAVE") == "Background saving started"


def close_port(server):
    """The server accepts no connection at its address, but still opens connections."""
    port = free_port()
    configure([server], {"port": port})
    server.port = port


def test_an_empty_candidate_yields_to_a_voter_that_is_saving(start):
    primary, *replicas = servers = group(start)
    serving(servers, key="before")
    together(*servers)
    for replica in replicas:
        block_snapshots(replica)
    stop(primary)
    start_again(primary)
    assert call(serving(replicas), "GET", "before") == b"1"
    assert "to become primary instead" in primary.log()


def outrun_backlog(primary):
    """Disconnects the replicas, and writes more than the backlog holds before the primary notices that it is alone."""
    with primary.client() as c:
        writes = [["SET", "large", "x" * 1_000_000]] * 4
        replies = c.pipeline([["DEBUG", "PAUSE-CRON", 1], ["CLIENT", "KILL", "TYPE", "replica"], *writes,
                              ["DEBUG", "PAUSE-CRON", 0]])
        assert replies[2:] == ["OK"] * 5


def test_a_candidate_does_without_a_source_that_sends_no_snapshot(start):
    primary, candidate, late = servers = group(start, AOF)
    serving(servers, "STRONG", "before")
    together(*servers)
    configure([primary], NEVER_CANDIDATE)
    block_snapshots(primary)
    with stopped(late):
        with stopped(candidate):
            outrun_backlog(primary)
        assert call(candidate, "REPLICAOF", "NO", "ONE") == "OK"
        wait_for(lambda: state(candidate) == "fetching-data")
    assert call(serving([candidate, late], "STRONG"), "GET", "before") == b"1"


def test_a_voter_that_waits_for_a_snapshot_keeps_its_primary_while_the_third_is_frozen(start):
    primary, waiting, frozen = servers = group(start, {**AOF, **AUTOMATIC})
    stop(waiting, signal.SIGTERM)
    for key in range(4):
        serving([primary], key=key, value="x" * 1_000_000)
    block_snapshots(primary)
    with stopped(frozen):
        start_again(waiting)
        wait_for(lambda: primary.info("stats")["sync_full"] == "3")
        pre_votes = waiting.log().count("Starting a pre-vote")
        wait_for(lambda: waiting.log().count("Starting a pre-vote") > pre_votes, 40)
        configure([primary], {"rdb-key-save-delay": 0})
        time.sleep(1)  # several rounds of the pre-vote
        assert call(primary, "BGSAVE", "CANCEL") == "Background saving cancelled"
        # If the resync ends before either server's next tick, the pending pre-vote can still succeed.
        assert call(serving(servers[:2]), "EXISTS", *range(4)) == 4
    assert primary.log().partition("Stepping down")[0].count("Snapshot sent") == 3


@pytest.mark.parametrize("restarts", [False, True])
def test_a_server_with_later_epochs_of_its_own_is_promoted_before_its_first_sync(start, restarts):
    primary, *replicas = servers = group(start, AOF)
    serving(servers, "STRONG", "before")
    joining = start({**VOTERS, **AOF})
    for _ in range(5):  # each promotion begins an epoch
        assert call(joining, "REPLICAOF", "127.0.0.1", free_port()) == "OK"
        assert call(joining, "REPLICAOF", "NO", "ONE") == "OK"
    assert call(joining, "SET", "own", 1) == "OK"
    block_snapshots(primary)
    assert call(joining, "REPLICAOF", "127.0.0.1", primary.port) == "OK"
    wait_for(lambda: primary.info("stats")["sync_full"] == "3")
    voter_file = pathlib.Path(joining.file("dump.rdb.voter"))
    wait_for(lambda: f",{primary.port}," in voter_file.read_text())
    stop(primary)
    if restarts:
        stop(joining, signal.SIGTERM)
        start_again(joining, replicaof=address(primary))
    assert replication(joining)["slave_priority"] == "0"
    assert call(joining, "REPLICAOF", "NO", "ONE") == "OK"
    assert call(serving([joining, *replicas], "STRONG"), "MGET", "before", "own") == [b"1", None]


def test_voters_that_were_restored_from_before_they_joined_wait_for_the_only_copy(start, tmp_path):
    primary, *restored = servers = [start({**VOTERS, **AOF, **AUTOMATIC}) for _ in range(3)]
    for server in restored:
        stop(server, signal.SIGTERM)
        shutil.copytree(server.dir, tmp_path / str(server.port))
        start_again(server, replicaof=address(primary))
    ready(servers)
    serving(servers, "STRONG", "before")
    block_snapshots(primary)
    for server in restored:
        stop(server)
        shutil.rmtree(server.file("appendonlydir"))
        shutil.copytree(tmp_path / str(server.port), server.dir, dirs_exist_ok=True)
        start_again(server, replicaof=address(primary))
    wait_for(lambda: primary.info("stats")["sync_full"] == "4")
    stop(primary)
    wait_for(lambda: any(state(server) == "asking-voters" for server in restored))
    time.sleep(11)  # longer than an election waits for a missing vote
    start_again(primary)
    assert call(serving(servers, "STRONG"), "GET", "before") == b"1"


@contextlib.contextmanager
def relayed(listener, server, limit):
    """Connects the listener's next client to the server, and passes on only `limit` bytes of the replies."""
    listener.settimeout(30)
    with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", server.port)) as upstream:
        while limit > 0:
            readable = select.select([client, upstream], [], [], 30)[0]
            assert readable
            data = readable[0].recv(min(limit, 65536))
            assert data
            (upstream if readable[0] is client else client).sendall(data)
            limit -= len(data) if readable[0] is upstream else 0
        yield


def test_a_former_voter_does_not_adopt_the_lists_that_its_partial_resync_replays(start):
    primary, former, lost = servers = group(start, AOF)
    together(*servers)
    stop(former, signal.SIGTERM)
    stop(lost)
    configure([primary], {"consistency-voters": 0})
    assert call(primary, "SET", "between", "x" * 500_000) == "OK"
    configure([primary], VOTERS)
    new = [start({**VOTERS, **AOF, "replicaof": address(primary)}) for _ in range(2)]
    ready([primary, *new])
    serving([primary], "STRONG", "after")
    pathlib.Path(former.file("dump.rdb.voter")).unlink()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        start_again(former, replicaof=f"127.0.0.1 {listener.getsockname()[1]}")
        before = int(replication(former)["master_repl_offset"])
        with relayed(listener, primary, 250_000):
            wait_for(lambda: int(replication(former)["master_repl_offset"]) > before)
    stop(primary)
    assert call(former, "REPLICAOF", "NO", "ONE") == "OK"
    assert replication(former)["consistency_state"] != "forming"
    assert call(serving([former, *new], "STRONG"), "GET", "after") == b"1"


def test_a_primary_that_restarts_ahead_causes_no_full_resync_of_the_majority(start):
    primary, *replicas = servers = group(start, AOF)
    serving(servers, "STRONG", "before")
    with stopped(replicas[0]), stopped(replicas[1]), primary.client() as c:
        assert c("DEBUG", "PAUSE-CRON", 1) == "OK"
        assert c.pipeline([["CLIENT", "KILL", "TYPE", "replica"], ["SET", "ahead", 1]]) == [2, "OK"]
        stop(primary)
    start_again(primary)
    assert call(serving(replicas, "STRONG"), "GET", "before") == b"1"
    ready(servers)
    assert primary.info("stats")["sync_full"] == "0"


def test_a_full_resync_that_outlasts_the_default_election_timeout(start):
    primary, *replicas = servers = group(start)
    for key in range(200):
        assert call(primary, "SETRANGE", key, 100_000, "x") == 100_001
    for _ in range(3):  # more than the backlog holds
        serving(servers, value="x" * 1_000_000)
    configure([primary], {"rdb-key-save-delay": 110_000, "rdbcompression": "no"})
    epoch = replication(primary)["consistency_epoch"]
    for replica in replicas:
        stop(replica)
    start_again(replicas[0])
    wait_for(lambda: replication(replicas[0])["master_sync_in_progress"] == "1", 60)
    start_again(replicas[1])  # it waits for the next snapshot, and starts a pre-vote
    assert serving(servers) is primary
    assert replication(primary)["consistency_epoch"] == epoch


@pytest.mark.parametrize("count", [3, 5])
def test_a_primary_that_can_only_connect_outwards_is_replaced(start, count):
    """With five voters, one of them keeps its link."""
    primary = start({"consistency-voters": count})
    replicas = [start({"consistency-voters": count, "replicaof": address(primary)}) for _ in range(count - 1)]
    ready([primary] + replicas)
    configure([primary], {"replica-announce-port": primary.port})
    configure(replicas, {"consistency-election-timeout": 2000})
    close_port(primary)
    for replica in replicas[:3]:
        call(replica, "CLIENT", "KILL", "TYPE", "master")
    serving(replicas)


def test_reported_offsets_exclude_the_apply_queue(start):
    primary, replica, _ = servers = group(start, QUEUE_CONFIG)
    with primary.client() as c:
        fill(c, "large", "zset")
    together(*servers)
    with pinned(*servers):
        end = call(primary, "ROLE")[1]
        wait_for(lambda: int(replication(replica)["slave_read_repl_offset"]) >= end, 30)
        applied = int(replication(replica)["slave_repl_offset"])
        assert call(replica, "ROLE")[4] == applied
        assert max(int(offset) for _, _, offset in call(primary, "ROLE")[2]) <= applied


def test_a_handover_does_not_wait_for_the_apply_queue(start):
    primary, *replicas = servers = group(start, QUEUE_CONFIG, surroundings=[SmallDisk(2)])
    with primary.client() as c:
        fill(c, "large", "zset")
    together(*servers)
    with pinned(*servers), full_disk(primary):
        with contextlib.suppress(Closed):
            call(primary, "SET", "filler", "x" * 100_000)
        assert call(serving(replicas, "STRONG"), "GET", "n") == b"1"


def test_a_primary_that_cannot_audit_writes_hands_over(start):
    audited = {"audit-file": "audit.log", "audit-on-error": "refuse", "audit-commands": "+@write"}
    primary, *replicas = servers = group(start, first=audited, surroundings=[SmallDisk(1)])
    with full_disk(primary):
        wait_for(lambda: serving(servers, key="k" * 400) in replicas, 60)
    ready(servers)


def test_a_spare_that_restarts_before_its_first_resync_satisfies_no_token(start):
    primary, *_ = servers = group(start)
    serving(servers, key="k", value="group")
    token = call(primary, "CONSISTENCY", "TOKEN")
    spare = start({**VOTERS, **AOF, "replicaof": "127.0.0.1 %d" % free_port()})
    assert call(spare, "REPLICAOF", "NO", "ONE") == "OK"  # its history now has the token's epoch
    assert call(spare, "SET", "k", "unrelated") == "OK"
    assert call(spare, "SET", "filler", "x" * 100_000) == "OK"
    block_snapshots(primary)
    assert call(spare, "REPLICAOF", "127.0.0.1", primary.port) == "OK"
    wait_for(lambda: state(spare) == "no-primary", 30)
    stop(spare, signal.SIGTERM)
    start_again(spare, replicaof=address(primary))
    assert code(call(spare, "CONSISTENCY", "AFTER", token, "TIMEOUT", 100, "GET", "k")) == "TRYAGAIN"


def test_a_primary_with_a_full_disk_hands_over(start):
    primary, *replicas = servers = group(start, AOF, surroundings=[SmallDisk(1)])
    serving(servers, "STRONG", "before")
    with full_disk(primary):
        serving(servers, "STRONG", value="x" * 100_000)
        successor = serving(replicas, "STRONG")
        assert call(successor, "GET", "before") == b"1"
        assert "ready" not in map(state, servers)
    assert ready(servers) is successor


def test_a_primary_with_a_full_disk_stays_if_no_majority_could_replace_it(start):
    primary, _, absent = servers = group(start, AOF, surroundings=[SmallDisk(1)])
    stop(absent)
    wait_for(lambda: state(primary) == "degraded")
    with full_disk(primary):
        assert call(primary, "SET", "k", "x" * 100_000).code == "MISCONF"
    assert serving(servers[:2], "STRONG") is primary
    assert "handing over" not in primary.log()


def test_a_primary_whose_fsync_fails_hands_over(start):
    primary, *replicas = servers = group(start, AOF)
    with faulty_fsync(primary, "error=EIO"):
        serving(servers, "STRONG")
        serving(replicas, "STRONG")
    ready(servers)


def test_a_primary_whose_fsync_hangs_hands_over(start):
    primary, *replicas = servers = group(start, AOF, first=AUTOMATIC)
    with stalled_fsync(primary):
        serving(servers, "STRONG", "before")
        assert call(serving(replicas, "STRONG"), "GET", "before") == b"1"
    ready(servers)


def test_a_replica_whose_fsync_hangs_degrades_the_group(start):
    servers = group(start, AOF)
    with stalled_fsync(servers[1]):
        assert serving(servers, "STRONG") is servers[0]
        wait_for(lambda: problems(servers[0]) == ["disk-error"], 20)
        ready(servers, expected="degraded")
    ready(servers)


@pytest.mark.parametrize("other", ["current", "behind", "no candidate"])
def test_a_voter_that_has_evicted_keys_does_not_spread_its_data(start, other):
    primary, evicting, intact = group(start, AOF)
    with primary.client() as c:
        assert c.pipeline([["SET", key, "x" * 1000] for key in range(100)] + [["WAIT", 2, 0]])[-1] == 2
    configure([evicting], {"replica-ignore-maxmemory": "no", "maxmemory-policy": "allkeys-lru", "maxmemory": 1})
    wait_for(lambda: call(evicting, "DBSIZE") < 100)
    if other == "no candidate":
        configure([evicting], {"maxmemory": 0})
        configure([intact], NEVER_CANDIDATE)
    if other == "behind":
        stop(intact, signal.SIGTERM)
    serving([primary], "STRONG", 100)
    wait_for(lambda: other == "behind" or replication(intact)["master_repl_offset"] == replication(primary)["master_repl_offset"])
    stop(primary)
    if other == "behind":
        start_again(intact)
    assert call(evicting, "REPLICAOF", "NO", "ONE") == "OK"
    assert call(serving([evicting, intact], "STRONG"), "EXISTS", *range(101)) == 101


def test_a_voter_with_local_writes_degrades_the_group(start):
    servers = group(start, second=WRITABLE)
    assert call(servers[1], "SET", "local", 1) == "OK"
    wait_for(lambda: problems(servers[0]) == ["data-differs"])
    ready(servers, expected="degraded")


def test_the_list_shrinks_only_when_the_voters_agree(start):
    servers = group(start, second={"consistency-voters": 1})
    assert call(servers[0], "FAILOVER", "TO", "127.0.0.1", servers[1].port) == "OK"
    serving([servers[1]])
    configure([servers[2]], NEVER_CANDIDATE)
    wait_for(lambda: problems(servers[1]) == ["priority-0"], what="a later probe of both voters")
    assert (state(servers[1]), replication(servers[1])["consistency_voters"]) == ("degraded", "3")
    configure(servers, {"consistency-voters": 1})
    wait_for(lambda: replication(servers[1])["consistency_voters"] == "1")


def test_an_idle_group_forms_without_pings(start):
    assert serving(group(start, {"repl-ping-replica-period": 2_000_000_000}))


def test_a_restarted_voter_with_local_writes_still_reports_what_it_acknowledged(start):
    primary, writable, behind = servers = group(start, AOF, second=WRITABLE)
    assert call(writable, "SET", "local", 1) == "OK"
    stop(behind, signal.SIGTERM)
    serving([primary], "STRONG", "confirmed")
    stop(primary)
    acknowledged = replication(writable)["master_repl_offset"]
    stop(writable, signal.SIGTERM)
    start_again(writable)
    start_again(behind)
    wait_for(lambda: replication(writable)["master_repl_offset"] == acknowledged)
    assert call(writable, "REPLICAOF", "NO", "ONE") == "OK"
    writable.wait_log("Cannot become primary", 30)
    start_again(primary)
    assert call(serving(servers), "GET", "confirmed") == b"1"


def test_modified_data_wins_if_all_have_voted_and_no_other_can_catch_up(start):
    primary, *replicas = servers = group(start, second=WRITABLE, third=WRITABLE)
    assert call(primary, "SAVE") == "OK"
    for key in range(4):
        serving([primary], key=key, value="x" * 1_000_000)
    for replica in replicas:
        assert call(replica, "SET", "local", 1) == "OK"
    stop(primary)
    start_again(primary)
    winner = serving(servers)
    assert call(winner, "EXISTS", 0, 1, 2, 3) == 4
    assert "local writes and evictions become part" in winner.log()


@pytest.mark.parametrize("candidate", [0, 1])
def test_a_candidate_yields_to_the_voter_that_may_lead(start, candidate):
    primary, *replicas = servers = group(start)
    serving(servers)
    together(*servers)
    for replica in replicas:
        block_snapshots(replica)
    configure([replicas[1 - candidate]], NEVER_CANDIDATE)
    stop(primary)
    start_again(primary)
    assert serving(replicas) is replicas[candidate]


def test_an_election_ends_on_disks_that_are_slower_than_its_timeout(start):
    servers = group(start)
    configure(servers, AUTOMATIC)
    with contextlib.ExitStack() as faults:
        for server in servers:
            faults.enter_context(faulty_fsync(server, "delay_enter=700ms"))
        assert call(servers[1], "REPLICAOF", "NO", "ONE") == "OK"
        servers[0].wait_log("Stepping down", 30)
        serving(servers)


def test_a_loading_voter_lets_discovery_continue(start):
    server = start({"consistency-voters": 1, "consistency-group-name": "shop"})
    assert (call(server, "DEBUG", "POPULATE", 100_000), call(server, "SAVE")) == ("OK", "OK")
    stop(server)
    start_again(server, **{"key-load-delay": 1000, "loading-process-events-interval-bytes": 1024})
    assert call(server, "SENTINEL", "MASTERS").code == "LOADING"
    stop(server)


def test_a_spare_with_a_full_disk_replaces_no_voter(start):
    primary, _, absent = group(start, AOF)
    spare = start({**VOTERS, **AOF, "replicaof": address(primary)}, surroundings=[SmallDisk(1)])
    together(primary, spare)
    with full_disk(spare):
        serving([primary], value="x" * 100_000)
        wait_for(lambda: spare.info("persistence")["aof_last_write_status"] == "err")
        configure([primary], {"consistency-replace-time": 4})
        stop(absent)
        time.sleep(5)
        assert spare.port not in listed_ports(primary)
        serving([primary], "STRONG")
    wait_for(lambda: spare.port in listed_ports(primary), 20)


def test_a_full_disk_is_noticed_without_writes_and_failover_avoids_it(start):
    primary = start(VOTERS)
    full = start({**VOTERS, "replicaof": address(primary)}, surroundings=[SmallDisk(1)])
    together(primary, full)  # so that it is the first replica
    healthy = start({**VOTERS, "replicaof": address(primary)})
    ready([primary, full, healthy])
    with full_disk(full):
        wait_for(lambda: problems(primary) == ["disk-error"], 20)
        assert state(primary) == "degraded"
        assert call(primary, "FAILOVER") == "OK"
        assert serving([healthy]) is healthy
    assert full.log().count("Cannot write the voter file") == 1


@pytest.mark.parametrize("victim", ["spare", "voter"])
def test_the_list_does_not_change_if_its_majority_would_need_a_full_disk(start, victim):
    """Without an AOF, a server with a full disk acknowledges writes until it has to save a list."""
    primary = start(VOTERS)

    def replica(is_small):
        return start({**VOTERS, "replicaof": address(primary)}, surroundings=[SmallDisk(1)] if is_small else [])
    voter, absent = replica(victim == "voter"), replica(False)
    ready([primary, voter, absent])
    spare = replica(victim == "spare")
    together(primary, spare)
    full = voter if victim == "voter" else spare
    with full_disk(full):
        full.wait_log("Cannot write the voter file", 20)
        configure([primary], {"consistency-replace-time": 4})
        stop(absent)
        time.sleep(5)
        assert spare.port not in listed_ports(primary)
        serving([primary])
    wait_for(lambda: spare.port in listed_ports(primary), 20)


def test_a_primary_with_a_full_disk_is_replaced_although_it_cannot_connect_to_its_voters(start):
    primary, *replicas = servers = group(start, AOF, surroundings=[SmallDisk(1)])
    serving(servers, "STRONG", "before")
    for server in servers:
        assert call(server, "ACL", "SETUSER", "voter", "on", ">secret", "+@all") == "OK"
    configure(replicas, {"masteruser": "voter", "masterauth": "secret"})
    for replica in replicas:
        assert call(replica, "ACL", "SETUSER", "default", "-replconf") == "OK"
    wait_for(lambda: problems(primary) == ["unreachable"] * 2, 20)
    with full_disk(primary):
        serving(servers, "STRONG", value="x" * 100_000)
        assert call(serving(replicas, "STRONG"), "GET", "before") == b"1"


def test_spares_leave_a_replica_when_the_group_needs_them(start):
    primary, replica, _ = servers = group(start)
    spares = [start({**VOTERS, "replicaof": address(replica), "consistency-replace-time": 3}) for _ in range(2)]
    together(primary, *spares)
    assert [replication(spare)["master_port"] for spare in spares] == [str(replica.port)] * 2
    configure(servers + spares, {"consistency-voters": 5})
    wait_for(lambda: len(listed_ports(primary)) == 5, 30)


def test_a_failed_snapshot_does_not_prevent_the_replacement_of_another_voter(start):
    primary, failing, absent = group(start, second={"save": "3600 1", "dbfilename": "blocked"})
    snapshot = pathlib.Path(failing.file("blocked"))
    snapshot.unlink(missing_ok=True)
    snapshot.mkdir()  # no file can replace it
    assert call(failing, "BGSAVE") == "Background saving started"
    wait_for(lambda: problems(primary) == ["disk-error"], 20)
    stop(absent)
    successor = start({**VOTERS, "replicaof": address(primary)})
    wait_for(lambda: listed_ports(primary) == sorted([primary.port, failing.port, successor.port]), 60)
    snapshot.rmdir()
