# SPDX-License-Identifier: BSD-3-Clause
"""`consistency-voters`: what a majority confirmed stays, whatever happens to a minority.

KEEL_ROUNDS=100 is the long form: more faults, and tests that wait until a voter loses its patience.
"""
import os
import random
import shutil
import signal
import time

import pytest

from faults import Writers, hurt, lost
from group import QUICK, linked, replication, together
from keel import free_port, info_of, keel_only, plain_only, wait_for
from levels import detach
from network import Network
from resp import Error

pytestmark = keel_only
ROUNDS = int(os.environ.get("KEEL_ROUNDS", "4"))
patient = pytest.mark.skipif(ROUNDS < 100, reason="takes half a minute: only with KEEL_ROUNDS=100")
VOTERS = dict(QUICK, **{"consistency-voters": 3})


def state(server):
    return replication(server)["consistency_state"]


def leads(server):
    r = replication(server)
    return r["role"] == "master" and r["consistency_state"] in ("ready", "degraded", "no-majority")


def leader_of(servers):
    return next((server for server in servers if server.alive() and leads(server)), None)


def ready(servers, seconds=20, expected="ready"):
    """One leads, the others follow it, and every promise of theirs counts."""
    def are():
        states = [replication(server) for server in servers]
        return (sorted(r["role"] for r in states) == ["master"] + ["slave"] * (len(servers) - 1)
                and all(r["consistency_state"] == expected and r.get("master_link_status", "up") == "up" for r in states)
                and len({r["consistency_epoch"] for r in states}) == 1)
    try:
        wait_for(are, seconds, 0.02)
    except AssertionError:
        told = ("role", "master_port", "master_link_status", "master_link_error", "consistency_state", "consistency_epoch")
        states = [{name: replication(server).get(name) for name in told} for server in servers]
        raise AssertionError("the group does not get ready: %s" % states) from None
    return leader_of(servers)


def group(start, count=3, config=None):
    servers = [start(dict(VOTERS, **(config or {})))]
    for _ in range(count - 1):
        servers.append(start(dict(VOTERS, replicaof="127.0.0.1 %d" % servers[0].port, **(config or {}))))
    wait_for(lambda: state(servers[0]) == "ready", 20)
    ready(servers)
    return servers


def promote(server):
    with server.client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
    wait_for(lambda: leads(server), 20, 0.01, "a new primary: %s" % replication(server))


def confirmed_writes_survive(servers, faults):
    rng = random.Random(ROUNDS)
    writers = Writers(ready(servers))
    try:
        for turn in range(ROUNDS):
            old = ready(servers)
            writers.server = old
            writers.more()
            victim = old if rng.random() < 0.7 else rng.choice([s for s in servers if s is not old])
            fault = rng.choice(faults)
            heal = hurt(victim, fault)
            others = [server for server in servers if server is not victim]
            new = old
            if victim is old or rng.random() < 0.3:
                new = rng.choice([server for server in others if server is not old])
                promote(new)
            writers.server = new
            writers.more()
            assert lost(new, list(writers.confirmed)) == [], "after %s in round %d" % (fault, turn)
            heal()
    finally:
        writers.stop()
    last = ready(servers)
    assert lost(last, writers.confirmed) == []
    together(last, *[server for server in servers if server is not last])


@pytest.mark.parametrize("config", [{}, {"appendonly": "yes"}], ids=["memory", "aof"])
def test_nothing_confirmed_is_lost(start, config):
    confirmed_writes_survive(group(start, config=config), ["kill", "stop"])


@plain_only  # the servers listen without TLS at the ends of their cables
def test_nothing_confirmed_is_lost_when_cables_are_cut(start):
    network = Network()
    try:
        cables = [network.cable() for _ in range(3)]
        config = {"protected-mode": "no"}
        first = start(dict(VOTERS, **config), surroundings=[cables[0]])
        servers = [first] + [start(dict(VOTERS, replicaof="%s 6379" % cables[0].host, **config), surroundings=[cable])
                             for cable in cables[1:]]
        wait_for(lambda: state(first) == "ready", 20)
        confirmed_writes_survive(servers, ["cut", "cut", "kill", "stop"])
    finally:
        network.end()


def test_a_restarted_primary_gets_back_what_its_disk_had_not(start):
    servers = group(start)
    with servers[0].client() as c:
        for i in range(100):
            c("SET", "k%d" % i, i)
        assert c("WAIT", 2, 25000) == 2
    hurt(servers[0], "kill")()
    ready(servers)
    leader = leader_of(servers)  # another one if the restart outlasts the election timeout
    assert together(leader, *[server for server in servers if server is not leader])
    with leader.client() as c:
        assert c("DBSIZE") == 100


def test_a_primary_without_a_majority_refuses_writes(start):
    servers = group(start)
    for server in servers[1:]:
        os.kill(server.pid, signal.SIGSTOP)
    with servers[0].client() as c:
        wait_for(lambda: c("SET", "k", 1) == Error("NOREPLICAS Not enough good replicas to write."), 10)
        assert c("GET", "k") == b"1"
        assert c("WAIT", 1, 50) == 0
        assert state(servers[0]) == "no-majority"
        for server in servers[1:]:
            os.kill(server.pid, signal.SIGCONT)
        wait_for(lambda: c("SET", "k", 2) == "OK", 10)


def test_the_old_primary_follows_the_new_one_by_itself(start):
    servers = group(start)
    heal = hurt(servers[0], "kill")
    promote(servers[1])
    heal()
    ready(servers)
    assert leader_of(servers) is servers[1]
    assert replication(servers[0])["master_port"] == str(servers[1].port)


def test_failover_takes_all_replicas_along(start):
    servers = group(start)
    writers = Writers(servers[0])
    writers.more()
    for turn in range(3):
        old, new = servers[turn % 3], servers[(turn + 1) % 3]
        with old.client() as c:
            assert c("FAILOVER", "TO", "127.0.0.1", new.port) == "OK"
        wait_for(lambda: leads(new), 10, 0.01)
        writers.server = new
        writers.more()
        assert ready(servers) is new
    writers.stop()
    assert lost(servers[0], writers.confirmed) == []


def test_another_replica_takes_the_place_of_a_voter_that_is_away(start):
    servers = group(start, config={"consistency-replace-time": 1})
    fourth = start(dict(VOTERS, replicaof="127.0.0.1 %d" % servers[0].port))
    linked(fourth)
    assert "port=%d" % fourth.port not in str(replication(servers[0])["consistency_voter2"])
    hurt(servers[2], "kill")
    wait_for(lambda: replication(servers[0])["consistency_voters"] == "3"
             and "port=%d" % fourth.port in replication(servers[0])["consistency_voter2"], 20)
    hurt(servers[1], "kill")  # two of the first three are away
    promote(fourth)
    with fourth.client() as c:
        c("SET", "k", 1)
        assert c("WAIT", 1, 25000) == 1


def test_the_group_ends_with_the_setting(start):
    servers = group(start)
    with servers[0].client() as c:
        assert c("CONFIG", "SET", "consistency-voters", 0) == "OK"
        assert "consistency_state" not in replication(servers[0])
        wait_for(lambda: not [name for name in servers[0].files() if name.endswith(".voter")])
        c("SET", "k", 1)
        assert c("WAIT", 2, 25000) == 2, "as with Redis"
    with servers[1].client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
        assert c("SET", "k", 2) == "OK", "nobody is asked"


def test_turning_the_setting_off_and_on_at_once_starts_a_new_group(start):
    server = start({"consistency-voters": 1})
    with server.client() as c:
        for _ in range(10):
            ready([server])
            before = replication(server)["consistency_voter0"]
            assert c.pipeline([["CONFIG", "SET", "consistency-voters", count] for count in (0, 1)]) == ["OK", "OK"]
            ready([server])
            assert replication(server)["consistency_voter0"] != before


def test_a_voter_does_not_follow_strangers(start):
    servers = group(start)
    with servers[0].client() as c:
        c("SET", "k", 1), c("WAIT", 2, 25000)
    stranger = start(QUICK)
    detach(servers[1], stranger.port)
    with servers[1].client() as c:
        wait_for(lambda: "group of voters" in replication(servers[1]).get("master_link_error", ""), 10)
        assert c("GET", "k") == b"1", "its data stays"
        c("CONFIG", "SET", "consistency-voters", 0)
        wait_for(lambda: c("GET", "k") is None, 10)


def test_bad_questions(start):
    server = start(VOTERS)
    with server.client() as c:
        a = "a" * 40
        for question in ("", "ask", "ask 1 %s x,1,h 0,0,,0" % a, "ask zz %s %s,1,h 0,0,,0" % (a, a),
                         "ask 1 %s %s,0,h 0,0,,0" % (a, a), "\r\n", "x" * 100000):
            reply = c("REPLCONF", "keel-voter", question)
            assert isinstance(reply, Error) and "malformed" in reply
        assert "not the voter" in c("REPLCONF", "keel-voter", "ask 1 %s %s,1,h 0,0,,0" % (a, a))
    with start(QUICK).client() as c:
        assert "consistency-voters 0" in c("REPLCONF", "keel-voter", "try 1 %s %s,1,h 0,0,,0" % (a, a))


def test_one_voter(start):
    """A group of one: its own confirmation is the majority."""
    server = start({"consistency-voters": 1, "appendonly": "yes"})
    wait_for(lambda: state(server) == "ready")
    with server.client() as c:
        assert c("SET", "k", 1) == "OK"
        assert c("WAITAOF", 1, 0, 25000) == [1, 0]
    hurt(server, "kill")()
    with server.client() as c:
        wait_for(lambda: c("GET", "k") == b"1", 10)
        assert c("SET", "k", 2) == "OK"


def test_a_damaged_file(start):
    server = start(VOTERS)
    wait_for(lambda: [name for name in server.files() if name.endswith(".voter")])
    server.kill()
    server.wait_exit()
    with open(server.file("dump.rdb.voter"), "w") as f:
        f.write("keel-voter 9\n")
    server.start(ready=False)
    assert server.wait_exit() == 1
    assert "dump.rdb.voter is corrupt. Remove it, and start this server with `replicaof`" in server.log()


def test_a_candidate_without_voters(start):
    """A candidate whose fellow voters are gone stays a replica, and says what it does."""
    servers = group(start)
    hurt(servers[0], "kill"), hurt(servers[1], "kill")
    with servers[2].client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
        wait_for(lambda: state(servers[2]) == "asking-voters", 5)
        assert replication(servers[2])["role"] == "slave"
        assert c("SET", "k", 1).code == "READONLY"
        assert c("REPLICAOF", "127.0.0.1", free_port()) == "OK"


def test_a_majority_that_is_gone_for_good(start):
    """The last server says LOADING, until somebody lets it lead alone."""
    servers = group(start, config={"appendonly": "yes"})
    with servers[0].client() as c:
        assert c("SET", "k", 1) == "OK"
    for server in servers:
        hurt(server, "kill")
    servers[0].expect_exit = False
    servers[0].start(ready="loading")
    with servers[0].client() as c:
        time.sleep(0.5)
        assert c("GET", "k").code == "LOADING"
        assert replication(servers[0])["role"] == "master" and state(servers[0]) == "looking-for-primary"
        assert c("CONFIG", "SET", "consistency-voters", 0) == "OK"
        assert c("GET", "k") == b"1" and c("SET", "k", 2) == "OK"


def test_a_voter_that_lost_its_folder(start):
    servers = group(start)
    hurt(servers[2], "kill")
    os.remove(servers[2].file("dump.rdb.voter"))
    before = replication(servers[0])["consistency_voter2"]
    servers[2].expect_exit = False
    servers[2].start()
    wait_for(lambda: (info := replication(servers[0]))["consistency_voters"] == "3"
             and info["consistency_voter2"] != before, 20, 0.05, "a new voter in its place")
    with servers[0].client() as c:
        c("SET", "k", 1)
        assert c("WAIT", 2, 25000) == 2


def test_a_primary_that_was_alone_for_long_keeps_its_data(start):
    """Without an AOF it frees its backlog after a while, and must still know where its data ends."""
    servers = group(start, config={"repl-backlog-ttl": 1})
    servers[1].kill(), servers[1].wait_exit()
    with servers[0].client() as c:
        c("SET", "k", 1)
        assert c("WAIT", 1, 25000) == 1
        os.kill(servers[2].pid, signal.SIGSTOP)
        time.sleep(2.5)
        servers[1].expect_exit = False
        servers[1].start()
        ready(servers[:2], expected="degraded")
        assert lost(leader_of(servers[:2]), ["k"]) == []
    os.kill(servers[2].pid, signal.SIGCONT)
    ready(servers)


def test_a_failover_is_not_done_again(start):
    servers = group(start, config={"save": "3600 1"})
    with servers[1].client() as c:
        assert c("SAVE") == "OK"
    for old, new in ((0, 1), (1, 0)):
        with servers[old].client() as c:
            assert c("FAILOVER", "TO", "127.0.0.1", servers[new].port) == "OK"
        wait_for(lambda: leads(servers[new]), 10, 0.01)
        assert ready(servers) is servers[new]
    hurt(servers[1], "kill")()
    assert ready(servers) is servers[0]
    time.sleep(0.5)
    assert ready(servers) is servers[0]


def test_off_and_on_again(start):
    servers = group(start)
    with servers[0].client() as c:
        c("CONFIG", "SET", "consistency-voters", 0)
        time.sleep(0.3)
        c("CONFIG", "SET", "consistency-voters", 3)
        ready(servers)
        c("SET", "k", 1)
        assert c("WAIT", 2, 25000) == 2
        assert "has to be 0 or odd" in c("CONFIG", "SET", "consistency-voters", 2)
        assert c("CONFIG", "GET", "consistency-voters") == [b"consistency-voters", b"3"]


def test_a_password_that_a_voter_does_not_know(start):
    servers = group(start)
    for server in servers:
        with server.client() as c:
            c("CONFIG", "SET", "requirepass", "secret")
    hurt(servers[0], "kill")
    with servers[1].client() as c:
        c("AUTH", "secret")
        c("REPLICAOF", "NO", "ONE")
        servers[1].wait_log("Voter 127.0.0.1:%d refuses to answer: -NOAUTH" % servers[2].port)
        assert "127.0.0.1:%d" % servers[2].port in c("INFO", "replication").decode().split("consistency_missing:")[1]
        c("CONFIG", "SET", "masterauth", "secret")
        wait_for(lambda: b"role:master" in c("INFO", "replication"), 20)


@patient
@pytest.mark.parametrize("back", [2, 3])
def test_all_are_killed(start, back):
    """Two of them are enough, and have what was on the disks."""
    servers = group(start, config={"appendonly": "yes"})
    with servers[0].client() as c:
        c("SET", "k", 1)
        assert c("WAITAOF", 1, 1, 25000)[1] >= 1
    heals = [hurt(server, "kill") for server in servers]
    for heal in heals[:back]:
        heal()
    last = wait_for(lambda: leader_of(servers[:back]), 40, 0.1, "a primary")
    assert lost(last, ["k"]) == []
    with last.client() as c:
        wait_for(lambda: c("SET", "k", 2) == "OK", 10)


@patient
def test_servers_that_follow_each_other(start):
    """The new primary was killed, and starts with the arguments that it had as a replica."""
    servers = group(start)
    promote(servers[1])
    ready(servers)
    hurt(servers[1], "kill")()
    ready(servers, 60)


@pytest.fixture
def last_copy(start):
    """A replica beside the voters, which were all killed, and had nothing on their disks; and what starts them again."""
    servers = group(start)
    fourth = start(dict(VOTERS, replicaof="127.0.0.1 %d" % servers[0].port))
    with servers[0].client() as c:
        c("SET", "k", 1)
        assert c("WAIT", 2, 25000) == 2
    together(servers[0], fourth)
    return fourth, servers, [hurt(server, "kill") for server in servers]


def test_the_last_copy_can_lead(last_copy):
    fourth, servers, heal = last_copy
    heal[1](), heal[2]()
    with fourth.client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
    heal[0]()
    wait_for(lambda: leads(fourth), 20, 0.01, "a new primary")
    wait_for(lambda: all(replication(server).get("master_port") == str(fourth.port) for server in servers), 20, 0.05)
    together(fourth, *servers)
    assert lost(fourth, ["k"]) == []


def test_voters_that_restarted_without_data_replace_no_copy_of_it(last_copy):
    fourth, servers, heal = last_copy
    for one in heal:
        one()
    ready(servers)
    wait_for(lambda: "CONFIG SET consistency-voters 0 and REPLICAOF NO ONE" in replication(fourth)["master_link_error"], 20)
    with fourth.client() as c:
        assert "CONFIG SET consistency-voters 0 first" in c("REPLICAOF", "NO", "ONE")
        assert c("GET", "k") == b"1"
        assert c("CONFIG", "SET", "consistency-voters", 0) == "OK" and c("REPLICAOF", "NO", "ONE") == "OK"
        wait_for(lambda: replication(fourth)["role"] == "master")
        assert c("GET", "k") == b"1" and c("SET", "l", 1) == "OK"


def test_a_failover_that_was_given_up_stays_so(start):
    servers = group(start)
    os.kill(servers[1].pid, signal.SIGSTOP)
    with servers[0].client() as c:
        assert c("FAILOVER", "TO", "127.0.0.1", servers[1].port) == "OK"
        time.sleep(0.2)
        assert c("FAILOVER", "ABORT") == "OK"
        os.kill(servers[1].pid, signal.SIGCONT)
        time.sleep(1)
        assert ready(servers) is servers[0]
        assert c("SET", "k", 1) == "OK"


def test_a_copied_folder(start):
    """Two servers with one identity must not count as two, nor as one."""
    servers = group(start)
    fourth = start(dict(VOTERS, replicaof="127.0.0.1 %d" % servers[0].port))
    fourth.kill(), fourth.wait_exit()
    shutil.copy(servers[2].file("dump.rdb.voter"), fourth.file("dump.rdb.voter"))
    fourth.expect_exit = False
    with servers[2].client() as original:  # it must not tell the copy which server it is
        assert original("CONFIG", "SET", "requirepass", "secret") == "OK"
        fourth.start()
        servers[0].wait_log("use the same voter file, and do not count", 20)
        assert original("CONFIG", "SET", "requirepass", "") == "OK"
    with servers[0].client() as c:
        c("SET", "k", 1)
        assert c("WAIT", 1, 25000) == 1
        assert c("WAIT", 3, 300) < 3
        fourth.wait_log("has the same voter file, so this one stays out", 20)
        c("SET", "k", 2)
        wait_for(lambda: c("WAIT", 2, 300) == 2, 10)
        assert ready(servers) is servers[0] and replication(fourth)["master_link_status"] == "down"


def test_a_link_that_reached_another_server_is_opened_again(start):
    """A voter's host name may have resolved to an address that another server uses by now."""
    first, other = start(VOTERS), start()
    for announced in ({}, {"replica-announce-port": other.port}):
        start(dict(VOTERS, replicaof="127.0.0.1 %d" % first.port, **announced))
    with other.client() as c:
        def connections():
            return int(info_of(c, "stats")["total_connections_received"])
        before = connections()
        wait_for(lambda: connections() >= before + 3)
