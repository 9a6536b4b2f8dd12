# SPDX-License-Identifier: BSD-3-Clause
"""`consistency-peers`: servers with the same list form one group, and never two."""

import contextlib
import itertools
import shutil
import signal
import subprocess
import time

import pytest

import cluster_tool
from keel import BINARY, free_port, info_of, keel_only, plain_only, stopped, wait_for
from levels import call, code, voter_group
from metrics_port import get, problems
from peer_groups import crash, empty_directory, fail_over, peer_group, peer_list, primary_of, start_peer, state
from proxy import Proxy
from surroundings import Hosts

pytestmark = [keel_only, plain_only]


def listed_voters(server):
    lines = [value for name, value in server.info("replication").items() if name[:-1] == "consistency_voter"]
    entries = [dict(pair.split("=") for pair in line.split(",")) for line in lines if "=" in line]
    return sorted("%s:%s" % (entry["ip"], entry["port"]) for entry in entries)


def set_peers(servers, listed):
    for server in servers:
        assert call(server, "CONFIG", "SET", "consistency-peers", peer_list(one.port for one in listed)) == "OK"


def wait_for_voters(servers):
    expected = sorted("127.0.0.1:%d" % server.port for server in servers)
    wait_for(lambda: all(listed_voters(server) == expected for server in servers), 40, 0.1, "the new voter list")
    return primary_of(servers)


def server_with_data(start, port, value):
    """A stopped server whose snapshot has the key k."""
    server = start({"port": port})
    call(server, "SET", "k", value)
    assert call(server, "SAVE") == "OK"
    crash(server)
    return server


def start_with_peers(server, ports):
    with open(server.config_file, "a") as file:
        file.write("consistency-peers %s\n" % peer_list(ports))
    return server.start(ready="loading")


@pytest.mark.parametrize("order", list(itertools.permutations(range(3)))[1::2])
def test_the_first_listed_server_leads_in_any_starting_order(start, order):
    ports = [free_port() for _ in range(3)]
    servers = {}
    for index in order:
        for waiting in servers.values():
            assert code(call(waiting, "SET", "k", 1)) == "MASTERDOWN"
            assert get(waiting, "/primaryz")[0] == get(waiting, "/readyz")[0] == 503
        servers[index] = start_peer(start, ports[index], ports)
    assert primary_of(list(servers.values())) is servers[0]
    assert [get(servers[index], "/primaryz")[0] for index in range(3)] == [200, 503, 503]
    assert call(servers[0], "CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK"
    assert call(servers[1], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "keel") == [b"127.0.0.1", b"%d" % ports[0]]


def test_the_voter_list_has_the_listed_host_names(start):
    servers = peer_group(start, host="keel.test", surroundings=[Hosts("127.0.0.1 keel.test")])
    expected = sorted("keel.test:%d" % server.port for server in servers)
    wait_for(lambda: listed_voters(servers[2]) == expected, 20)


def test_a_group_forms_once_an_outdated_dns_record_has_been_corrected(start):
    ports = [free_port() for _ in range(3)]
    config = {"consistency-peers": " ".join("%s.test:%d" % pair for pair in zip("abc", ports))}
    correct = "127.0.0.1 a.test b.test c.test"
    others = [start_peer(start, port, ports, config, surroundings=[Hosts(correct)]) for port in ports[1:]]
    outdated = Hosts("127.0.0.1 a.test c.test", "127.0.0.2 b.test")
    with contextlib.closing(Proxy(ports[2], ("127.0.0.2", ports[1]))):  # the third server has the former address of the second
        first = start_peer(start, ports[0], ports, config, surroundings=[outdated])
        first.wait_log("is the same server as an earlier entry", 20)
        with open(outdated.file, "r+") as file:
            file.write(correct.ljust(len(" ".join(outdated.lines))))
        wait_for(lambda: state(first) == "ready", 60, 0.1, "the group")
        assert primary_of([first, *others]) is first


def test_a_frozen_primary_is_replaced_without_further_settings(start):
    primary, *others = peer_group(start, {"repl-timeout": 3600})
    with stopped(primary):
        wait_for(lambda: any(call(server, "CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK" for server in others), 30)
    assert primary_of([primary, *others]) in others


def test_the_first_server_returns_empty_and_joins(start):
    first, *others = servers = peer_group(start)
    assert call(first, "CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK"
    with stopped(others[0]), stopped(others[1]):
        crash(first)
        empty_directory(first)
        first.start()
        first.wait_log("does not answer, and a new group needs all servers", 20)
        assert code(call(first, "SET", "k", 2)) == "MASTERDOWN"
        assert "voters_peers" in problems(first)
        assert "might be a second primary" in call(first, "REPLICAOF", "NO", "ONE")
    assert wait_for_voters(servers) in others
    assert call(first, "GET", "k") == b"1"


def test_two_empty_servers_do_not_replace_the_group_of_the_third(start):
    *lost, survivor = servers = peer_group(start)
    assert call(lost[0], "SET", "k", 1) == "OK"
    wait_for(lambda: call(survivor, "GET", "k") == b"1")
    with stopped(survivor):
        for server in lost:
            crash(server)
            empty_directory(server)
    wait_for(lambda: state(survivor) != "ready")
    for server in lost:
        server.start()
    lost[0].wait_log("belongs to a group that has no primary", 20)
    assert "second primary" in call(lost[0], "REPLICAOF", "NO", "ONE")
    # The recovery of the guide.
    assert "consistency-peers" in call(survivor, "CONFIG", "SET", "consistency-voters", 1)
    with survivor.client() as c:
        listed = ["CONFIG", "SET", "consistency-peers", peer_list(server.port for server in servers)]
        recovery = [["CONFIG", "SET", "consistency-voters", 0], ["REPLICAOF", "NO", "ONE"], listed]
        *replies, info = c.pipeline([*recovery, ["INFO", "replication"]])
    assert replies == ["OK"] * 3 and b"does not include this server" not in info
    assert primary_of(servers) is survivor
    assert call(lost[0], "GET", "k") == b"1"


def test_the_server_with_data_founds_the_group_wherever_it_is_listed(start):
    ports = [free_port() for _ in range(3)]
    last = start_with_peers(server_with_data(start, ports[2], "kept"), ports)
    servers = [start_peer(start, port, ports) for port in ports[:2]] + [last]
    assert primary_of(servers) is last
    assert call(servers[0], "GET", "k") == b"kept"


def test_the_operator_chooses_between_servers_with_different_data(start):
    ports = [free_port() for _ in range(3)]
    servers = [start_with_peers(server_with_data(start, ports[index], index), ports) for index in range(2)]
    servers.append(start_peer(start, ports[2], ports))
    servers[0].wait_log("several servers have different data", 20)
    assert [call(server, "GET", "k") for server in servers] == [b"0", b"1", None]
    assert call(servers[1], "REPLICAOF", "NO", "ONE") == "OK"
    assert primary_of(servers) is servers[1]
    assert [call(server, "GET", "k") for server in servers] == [b"1"] * 3


def test_running_servers_become_a_group_without_refusing_a_write(start):
    servers = [start() for _ in range(3)]
    with servers[1].client() as c:
        assert c("INCR", "n") == 1
        set_peers(servers, servers)
        while state(servers[1]) != "ready":
            assert isinstance(c("INCR", "n"), int)
    assert primary_of(servers) is servers[1]


def test_a_released_configuration_gets_the_list_one_server_at_a_time(start):
    primary, *replicas = servers = voter_group(start)
    for server in [*replicas, primary]:
        set_peers([server], servers)
        assert wait_for_voters(servers) is primary
        assert call(server, "CONFIG", "REWRITE") == "OK"
        assert "replicaof" not in server.config_text() and "consistency-voters" not in server.config_text()
    replicas[0].restart()
    assert wait_for_voters(servers) is primary


def test_changing_the_list_grows_shrinks_and_replaces(start):
    servers = peer_group(start)
    assert call(servers[0], "CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK"
    ports = [server.port for server in servers] + [free_port(), free_port()]
    servers += [start_peer(start, port, ports) for port in ports[3:]]
    set_peers(servers[:3], servers)
    assert wait_for_voters(servers) is servers[0]
    remaining = [servers[1], servers[3], servers[4]]
    set_peers(servers, remaining)
    primary = wait_for_voters(remaining)
    wait_for(lambda: "voters_peers" in problems(servers[0]))
    replaced = next(server for server in remaining if server is not primary)
    final = [server for server in remaining if server is not replaced] + [servers[2]]
    set_peers(servers, final)
    assert wait_for_voters(final) is primary
    assert call(primary, "CONSISTENCY", "QUORUM", "GET", "k") == b"1"


def test_a_mistyped_list_on_the_primary_is_reported_and_changes_no_voter(start):
    primary, replica, _ = servers = peer_group(start)
    assert "settings_mismatch" not in problems(replica)
    mistyped = peer_list([primary.port, replica.port, free_port()])
    assert call(primary, "CONFIG", "SET", "consistency-peers", mistyped) == "OK"
    wait_for(lambda: "consistency-peers" in str(replica.info("settings")))
    wait_for(lambda: "settings_mismatch" in problems(replica))
    assert wait_for_voters(servers) is primary


def test_a_mistyped_entry_does_not_lead_into_another_group(start):
    foreign = peer_group(start)
    ports = [free_port(), free_port(), foreign[2].port]
    server = start_with_peers(server_with_data(start, ports[0], "kept"), ports)
    empty = start_peer(start, ports[1], ports)
    for one in (server, empty):
        one.wait_log("127.0.0.1:%d has another list" % foreign[2].port, 20)
    assert call(server, "GET", "k") == b"kept"
    assert foreign[0].info("replication")["connected_slaves"] == "2"


def test_a_short_list_on_the_primary_alone_removes_no_voter(start):
    primary, *replicas = servers = peer_group(start)
    set_peers([primary], [primary])
    wait_for(lambda: "settings_mismatch" in problems(replicas[0]))
    assert state(primary) == "degraded" and len(listed_voters(primary)) == 3
    set_peers(replicas[:1], [primary])
    wait_for(lambda: len(listed_voters(primary)) < len(servers), 20)


def test_a_list_of_only_new_servers_is_refused(start):
    ports = [free_port() for _ in range(3)]
    server = start_peer(start, ports[0], ports)
    others = [free_port(), free_port(), free_port()]
    assert "two steps" in call(server, "CONFIG", "SET", "consistency-peers", peer_list(others))
    assert call(server, "CONFIG", "SET", "consistency-peers", peer_list(others[:2] + ports[:1])) == "OK"


def test_a_copied_voter_file_is_named_with_both_addresses(start):
    primary, original, copy = peer_group(start)
    crash(copy)
    shutil.copy(original.file("dump.rdb.voter"), copy.file("dump.rdb.voter"))
    copy.start(ready="loading")
    copy.wait_log("127.0.0.1:%d has the same voter file" % original.port, 20)
    original.wait_log("127.0.0.1:%d has the same voter file" % copy.port, 20)
    assert "has the same voter file" in cluster_tool.run("status", via=primary, status=None).stdout


@pytest.mark.parametrize("original", [0, 1], ids=["primary", "replica"])
@pytest.mark.parametrize("listed", ["itself", "the group", "a dead voter", "itself for the original"])
def test_a_server_on_a_copied_directory_stays_out_of_the_group(start, tmp_path, original, listed):
    servers = peer_group(start)
    assert call(servers[0], "CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK"
    wait_for(lambda: call(servers[original], "GET", "k") == b"1")
    assert call(servers[original], "SAVE") == "OK"
    for name in "dump.rdb", "dump.rdb.voter":
        shutil.copy(servers[original].file(name), tmp_path)
    port, ports = free_port(), [server.port for server in servers]
    if listed == "a dead voter":
        port = servers[2].port
        crash(servers.pop())
    if listed == "itself for the original":
        ports[original] = port
    connections = [server.info("stats")["sync_full"] for server in servers]
    copy = start_peer(start, port, [port] if listed == "itself" else ports, {"dir": tmp_path}, ready=False)
    copy.wait_log("If its directory is a copy" if listed.startswith("itself") else "has the same voter file")
    assert copy.info("replication").get("master_link_status") != "up" and "Connecting to MASTER" not in copy.log()
    assert call(servers[0], "CONSISTENCY", "QUORUM", "INCR", "k") == 2
    assert [server.info("stats")["sync_full"] for server in servers] == connections
    if listed == "a dead voter":
        return
    # The copy would give the last voter a majority.
    for server in servers[original], servers[1 - original]:
        crash(server)
    time.sleep(6)  # several election timeouts
    assert [call(server, "SET", "k", 3) == "OK" for server in (copy, servers[2])] == [False, False]


def test_a_group_on_two_copied_directories_never_contacts_the_third_original(start, tmp_path):
    servers, ports = peer_group(start), [free_port() for _ in range(3)]
    copies = [start_peer(start, port, ports, {"dir": copy_of(server, tmp_path)}, ready=False) for server, port in zip(servers[:2], ports)]
    for value in range(2):
        writable = wait_for(lambda: next((copy for copy in copies if accepts(copy, value)), None), 40)
        assert call(writable, "SAVE") == "OK"
        crash(writable)
        writable.start(ready=False)
    wait_for(lambda: any(accepts(copy, 2) for copy in copies), 40)
    assert primary_of(servers) is servers[0] and [call(server, "EXISTS", "staging") for server in servers] == [0] * 3


def copy_of(server, tmp_path):
    assert call(server, "SAVE") == "OK"
    (directory := tmp_path / str(server.port)).mkdir()
    for name in "dump.rdb", "dump.rdb.voter":
        shutil.copy(server.file(name), directory)
    return directory


def test_copies_that_the_list_names_do_not_vote(start, tmp_path):
    servers = peer_group(start)
    ports = [*(server.port for server in servers), free_port(), free_port()]
    copies = [start_peer(start, port, ports, {"dir": copy_of(server, tmp_path)}, ready=False)
              for server, port in zip(servers[:2], ports[3:])]
    for copy in copies:
        copy.wait_log("has the same voter file")
    set_peers(servers, [*servers, *copies])
    with stopped(servers[0]), stopped(servers[1]):
        time.sleep(8)  # several election timeouts
        assert servers[2].info("replication")["role"] == "slave"


@pytest.mark.parametrize("absence", ["killed", "frozen"])
def test_the_old_machine_of_a_moved_voter_stays_out(start, tmp_path, absence):
    primary, old, third = peer_group(start)
    directory, port = copy_of(old, tmp_path), free_port()
    if absence == "killed":
        crash(old)
    with stopped(old) if absence == "frozen" else contextlib.nullcontext():
        moved = start_peer(start, port, [primary.port, port, third.port], {"dir": directory}, ready=False)
        set_peers([primary, third], [primary, moved, third])
        wait_for_voters([primary, moved, third])
    if absence == "killed":
        old.start(ready="loading")
    old.wait_log("has the same voter file, so this one stays out", 30)
    assert "stays out of the group" in old.info("replication")["consistency_peers_problem"]
    assert "same voter file" in call(old, "REPLICAOF", "NO", "ONE")
    wait_for_voters([primary, moved, third])
    assert call(primary, "FAILOVER", "TO", "127.0.0.1", moved.port) == "OK"
    wait_for(lambda: moved.info("replication")["role"] == "master", 30)


@pytest.mark.parametrize("former_primary", ["dead", "a replica"])
def test_a_server_whose_twin_has_become_the_primary_stays_out(start, tmp_path, former_primary):
    primary, old, third = peer_group(start)
    directory, port = copy_of(old, tmp_path), free_port()
    with stopped(old):
        moved = start_peer(start, port, [primary.port, port, third.port], {"dir": directory}, ready=False)
        set_peers([primary, third], [primary, moved, third])
        wait_for_voters([primary, moved, third])
        assert call(primary, "FAILOVER", "TO", "127.0.0.1", moved.port) == "OK"
        wait_for(lambda: moved.info("replication")["role"] == "master", 30)
        if former_primary == "dead":
            crash(primary)
        else:
            assert primary_of([primary, moved, third]) is moved
    wait_for(lambda: is_out(old), 40)


def is_out(server):
    return "stays out of the group" in server.info("replication").get("consistency_peers_problem", "")


@pytest.mark.parametrize("original", [0, 1], ids=["primary", "replica"])
def test_a_copy_without_a_list_of_peers_cannot_take_over(start, tmp_path, original):
    servers = voter_group(start)
    link = {"replicaof": "127.0.0.1 %d" % servers[1 - original].port}
    copy = start({"consistency-voters": 3, "dir": copy_of(servers[original], tmp_path), **link})
    call(copy, "REPLICAOF", "NO", "ONE")
    wait_for(lambda: is_out(copy), 40)
    assert call(copy, "REPLICAOF", "NO", "ONE") != "OK" and primary_of(servers) is servers[0]


def test_a_copy_that_starts_before_its_original_stays_out(start, tmp_path):
    servers = voter_group(start)
    directory = copy_of(servers[0], tmp_path)
    for server in servers:
        crash(server)
    copy = start({"consistency-voters": 3, "dir": directory}, ready="loading")
    time.sleep(1.5)  # until it has stopped waiting for an answer
    servers[0].start(ready="loading")
    wait_for(lambda: is_out(copy), 40)
    for server in servers[1:]:
        server.start(ready="loading")
    primary_of(servers)


def test_a_copy_waits_for_an_original_that_is_loading(start, tmp_path):
    servers = voter_group(start)
    assert call(servers[0], "DEBUG", "POPULATE", 100) == "OK"
    directory = copy_of(servers[0], tmp_path)
    for server in servers:
        crash(server)
    servers[0].args = ["--key-load-delay", "40000", "--loading-process-events-interval-bytes", "1024"]
    servers[0].start(ready="loading")
    copy = start({"consistency-voters": 3, "dir": directory}, ready="loading")
    for server in servers[1:]:
        server.start(ready="loading")
    wait_for(lambda: is_out(copy), 40)
    primary_of(servers)


def test_the_old_machine_of_a_moved_primary_stays_out_after_a_cold_start(start, tmp_path):
    old, *others = voter_group(start)
    directory = copy_of(old, tmp_path)
    crash(old)
    moved = start({"consistency-voters": 3, "dir": directory}, ready="loading")
    wait_for_voters([moved, *others])
    for server in moved, *others:
        crash(server)
    for server in old, moved, *others:
        server.start(ready="loading")
    wait_for(lambda: is_out(old), 40)
    primary_of([moved, *others])


def test_a_moved_primary_refuses_writes_on_its_old_machine(start, tmp_path):
    old, second, third = peer_group(start)
    directory, port = copy_of(old, tmp_path), free_port()
    with stopped(old):
        time.sleep(8)  # a stall earns a grace period of four times its length
        moved = start_peer(start, port, [port, second.port, third.port], {"dir": directory}, ready="loading")
        set_peers([second, third], [moved, second, third])
        if (primary := wait_for_voters([moved, second, third])) is not moved:
            fail_over(primary, moved)
        primary_of([moved, second, third])
    wait_for(lambda: call(old, "SET", "k", 1) != "OK")


@pytest.mark.parametrize("end", ["killed", "frozen"])
def test_a_copy_that_has_gone_does_not_hide_its_original(start, tmp_path, end):
    primary, original, _ = servers = voter_group(start)
    directory = copy_of(original, tmp_path)
    with stopped(original):  # so that the copy is not expelled
        copy = start({"consistency-voters": 3, "dir": directory, "replicaof": "127.0.0.1 %d" % primary.port}, ready="loading")
        wait_for(lambda: copy.info("replication").get("master_link_status") == "up", 30)
        copy.kill(signal.SIGSTOP)
    try:
        if end == "killed":
            crash(copy)
        time.sleep(3)  # until its acknowledgements are outdated
        assert primary_of(servers) is primary
        fail_over(primary, original)
    finally:
        if end == "frozen":
            crash(copy)


def test_copies_that_announce_the_addresses_of_their_originals_stay_out(start, tmp_path):
    servers, ports = peer_group(start), [free_port() for _ in range(3)]
    copies = [start_peer(start, port, ports, {"dir": copy_of(server, tmp_path), "replica-announce-ip": "127.0.0.1",
                                              "replica-announce-port": server.port}, ready=False)
              for server, port in zip(servers, ports)]
    for copy in copies:
        copy.wait_log("stays out of the group", 20)
    assert primary_of(servers) is servers[0] and call(servers[0], "CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK"


def accepts(server, value):
    with contextlib.suppress(OSError):
        return call(server, "CONSISTENCY", "QUORUM", "SET", "staging", value) == "OK"


def test_a_restarted_primary_reaches_voters_that_announce_other_addresses(start):
    ports = [free_port() for _ in range(3)]
    servers = [start_peer(start, port, ports, {"replica-announce-ip": "127.0.0.2", "bind": "127.0.0.1 127.0.0.2"}) for port in ports]
    primary = primary_of(servers)
    crash(primary)
    primary.start(ready=False)
    wait_for(lambda: accepts(primary, 1) or any(accepts(server, 1) for server in servers), 40)
    primary_of(servers)


def test_a_changed_password_without_masterauth_ends_the_readiness(start):
    servers = peer_group(start)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(server.client()) for server in servers]
        assert [client("CONFIG", "SET", "requirepass", "new") for client in clients] == ["OK"] * 3
        wait_for(lambda: info_of(clients[0], "replication")["consistency_state"] == "degraded", 60)
        assert [client("CONFIG", "SET", "masterauth", "new") for client in clients] == ["OK"] * 3
        wait_for(lambda: info_of(clients[0], "replication")["consistency_state"] == "ready", 60)
        assert [client("CONFIG", "SET", "requirepass", "") for client in clients] == ["OK"] * 3


def test_a_failover_to_a_frozen_voter_needs_a_timeout(start):
    primary, frozen, _ = peer_group(start)
    with stopped(frozen):
        wait_for(lambda: state(primary) == "degraded")
        assert "does not respond" in call(primary, "FAILOVER", "TO", "127.0.0.1", frozen.port)
        assert call(primary, "SET", "k", 1) == "OK"


def test_a_voter_that_has_lost_its_list_does_not_start_as_a_primary(start):
    replica = peer_group(start)[2]
    crash(replica)
    lines = replica.config_text().splitlines(keepends=True)
    with open(replica.config_file, "w") as file:
        file.writelines(line for line in lines if "consistency-peers" not in line)
    replica.start(ready=None)
    assert replica.wait_exit() == 1
    assert "Restore the setting, or delete" in replica.log()
    assert "dump.rdb.voter" in replica.files()


def test_all_addresses_change_at_once(start):
    servers = peer_group(start, {"appendonly": "yes"})
    assert call(servers[0], "CONSISTENCY", "STRONG", "SET", "k", 1) == "OK"
    ports = [free_port() for _ in servers]
    for server in servers:
        crash(server)
    for server, port in zip(servers, ports):
        server.port = port
        with open(server.config_file, "a") as file:
            file.write("port %d\n" % port)
        start_with_peers(server, ports)
    assert call(wait_for_voters(servers), "GET", "k") == b"1"


def test_a_missing_masterauth_is_reported(start):
    ports = [free_port() for _ in range(3)]
    servers = [start_peer(start, port, ports, {"requirepass": "secret"}) for port in ports]
    servers[0].wait_log("replies 'NOAUTH.*masterauth", 20)
    for server in servers:
        with server.client() as c:
            assert c.pipeline([["AUTH", "secret"], ["CONFIG", "SET", "masterauth", "secret"]]) == ["OK", "OK"]
    servers[0].wait_log("The voter group is formed", 30)


def test_a_primary_without_the_list_that_returns_empty_refuses_writes(start):
    first, *others = voter_group(start, {"consistency-election-timeout": 1000})
    crash(first)
    empty_directory(first)
    first.start()
    wait_for(lambda: code(call(first, "SET", "k", 1)) == "NOREPLICAS", 20)
    wait_for(lambda: any(call(server, "CONSISTENCY", "QUORUM", "SET", "k", 2) == "OK" for server in others), 30)
    assert code(call(first, "SET", "k", 1)) == "NOREPLICAS"
    assert call(first, "REPLICAOF", "127.0.0.1", others[0].port) == "OK"
    wait_for(lambda: call(first, "GET", "k") == b"2", 30)


@pytest.mark.parametrize(
    "lines, error",
    [
        ("consistency-peers a:1 b:2", "1, 3, 5, 7 or 9"),
        ("consistency-peers a:1,b:2,c:3", "no commas"),
        ("consistency-peers a b c", "HOST:PORT"),
        ("consistency-peers ::1:1 b:2 c:3", "HOST:PORT"),
        ("consistency-peers a:1 b:2 a:1", "a:1 is listed twice"),
        ("consistency-peers a:1 b:2 [::1]:3\nconsistency-voters 5", "lists 3 servers"),
        ("consistency-peers a:1\nconsistency-peers b:2", "in one line"),
        ("consistency-peers a:1\ncluster-enabled yes", "cluster mode"),
        ("primary-port 7\ncluster-enabled yes", "cluster mode"),
        ("primary-port 6379", "primary-port and port are both 6379"),
        ("primary-port 7\nconsistency-sentinel-port 7", "are both 7"),
        ("primary-address keel:6380", "needs primary-port"),
    ],
)
def test_bad_settings_are_refused(tmp_path, lines, error):
    (tmp_path / "keel.conf").write_text(lines + "\n")
    result = subprocess.run([BINARY, "keel.conf", "--check-config"], cwd=tmp_path, capture_output=True, text=True)
    assert result.returncode != 0
    assert error in result.stdout + result.stderr
