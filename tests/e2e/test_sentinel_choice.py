# SPDX-License-Identifier: BSD-3-Clause
"""Which server a Sentinel makes the primary, which it leaves alone, and whose data stays."""
import signal
import socket
import threading
import time

from faults import hurt
from group import QUICK, call, linked, replication, retry_if_disconnected, together
from keel import free_port, keel_only, stopped, wait_for
from resp import Error
from sentinels import acquainted, address_of, ask, fields, named_by, replaced, start_sentinel, start_servers

pytestmark = keel_only


def fill(server, count, name="k"):
    with server.client() as c:
        c.pipeline([["SET", "%s%d" % (name, i), i] for i in range(count)])


def size(server):
    return call(server, "DBSIZE")


def unlink(*servers):
    """They follow nobody that is there."""
    for server in servers:
        with server.client() as c:
            assert c("REPLICAOF", "127.0.0.1", free_port()) == "OK"


def test_a_replica_that_has_not_followed_for_long_is_not_chosen(start):
    servers = start_servers(start, "keel", 2)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    unlink(servers[1])
    fill(servers[0], 100)
    time.sleep(2.5)  # ten times a tenth of a second, and what whole seconds hide
    assert ask(sentinel, "SET", "group", "down-after-milliseconds", 100) == "OK"  # earlier, a short stall would start a failover
    servers[0].kill(signal.SIGKILL)
    sentinel.wait_log("has been disconnected from the primary for too long", 10)
    sentinel.wait_log("-failover-abort-no-good-slave", 10)
    assert named_by(sentinel) == address_of(servers[0])


def test_a_redis_primary_that_restarts_with_its_log_stays_primary(start):
    servers = start_servers(start, "redis", 2, config={"appendonly": "yes"})
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    fill(servers[0], 1000)
    unlink(servers[1])
    servers[0].restart()  # with a history of its own, as Redis does from its log
    time.sleep(3)
    acquainted([sentinel], 1)
    assert named_by(sentinel) == address_of(servers[0])
    assert size(servers[0]) == 1000
    assert "+sdown master" not in sentinel.log().split("+reboot")[-1]


def test_the_operators_choice_is_accepted(start):
    servers = start_servers(start, "keel", 2)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    with stopped(sentinel), servers[1].client() as c:  # or the Sentinel might promote it first
        servers[0].kill(signal.SIGKILL)
        assert c("REPLICAOF", "NO", "ONE") == "OK"
    assert replaced(servers, [sentinel], servers[0]) is servers[1]


def test_an_empty_primary_does_not_empty_its_replicas_though_the_sentinel_restarts_too(start):
    servers = start_servers(start, "keel", 2)
    fill(servers[0], 500)
    with servers[0].client() as c:
        assert c("WAIT", 1, 25000) == 1
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    wait_for(lambda: "# keel history" in sentinel.config_text(), 5)
    for server in (servers[0], sentinel):
        server.kill(signal.SIGKILL)
        server.wait_exit()
        server.expect_exit = False
    servers[0].start()
    fill(servers[0], 1, "new")
    sentinel.start()
    new = replaced(servers, [sentinel], servers[0])
    assert size(new) == 500


def test_a_server_of_another_group_is_left_alone(start, time_limit):
    servers = start_servers(start, "keel", 3)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel])
    fill(servers[0], 10)
    port = servers[2].port
    servers[2].kill()
    servers[2].wait_exit()
    source = start(QUICK)
    fill(source, 20)
    others = [start(dict(QUICK, port=port, replicaof="127.0.0.1 %d" % source.port))]  # it has the address now
    others.append(start(dict(QUICK, replicaof="127.0.0.1 %d" % port)))
    linked(*others)
    with stopped(sentinel), others[0].client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
        wait_for(lambda: "state=online" in str(others[0].info("replication")), 20)
    linked(others[1])
    sentinel.wait_log("-foreign-data slave 127.0.0.1:%d" % port, 20)
    began = time.monotonic()
    servers[0].kill(signal.SIGKILL)
    assert replaced(servers, [sentinel], servers[0]) is servers[1]
    sentinel.wait_log("\\+switch-master", 10)
    assert "failover-end-for-timeout" not in sentinel.log(), "it holds nothing up"
    time_limit(time.monotonic() - began, 15, "the failover")
    assert size(others[0]) == 20


def test_a_stale_replica_that_restarts_alone_is_not_chosen(start):
    servers = start_servers(start, "keel", 3, {"appendonly": "yes"})
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel])
    fill(servers[0], 50)
    with servers[0].client() as c:
        assert c("WAIT", 2, 25000) == 2
    stale = servers[1]
    stale.kill(signal.SIGKILL)
    stale.wait_exit()
    fill(servers[0], 500)
    with servers[0].client() as c:
        assert c("WAIT", 1, 25000) == 1
    with open(stale.config_file) as f:
        lines = [line for line in f if not line.startswith(("replicaof", "slaveof"))]
    with open(stale.config_file, "w") as f:
        f.writelines(lines)
    stale.start()
    retry_if_disconnected(lambda: fill(stale, 2000, "own"))
    wait_for(lambda: "+reboot slave 127.0.0.1:%d" % stale.port in sentinel.log(), 10)
    servers[0].kill(signal.SIGKILL)
    assert replaced([servers[0], stale, servers[2]], [sentinel], servers[0]) is servers[2]
    assert size(servers[2]) == 500


def test_a_primary_that_starts_again_and_again_is_known(start):
    servers = start_servers(start, "keel", 2, {"appendonly": "yes", "appendfsync": "always"})
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    fill(servers[0], 10)
    together(*servers)
    servers[0].kill(signal.SIGKILL)
    assert replaced(servers, [sentinel], servers[0]) is servers[1]
    servers[0].wait_exit()
    sentinel.kill(signal.SIGSTOP)
    for turn in range(4):
        servers[0].start()
        fill(servers[0], 1, "lost%d" % turn)
        servers[0].kill(signal.SIGKILL)
        servers[0].wait_exit()
    servers[0].start()
    sentinel.kill(signal.SIGCONT)
    linked(servers[0])
    assert size(servers[0]) == 10


def test_a_replica_that_joins_late_is_known_soon(start, time_limit):
    servers = start_servers(start, "keel", 1)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 0)
    for count in (1, 2):
        time.sleep(1)
        linked(start(dict(QUICK, replicaof="127.0.0.1 %d" % servers[0].port)))
        began = time.monotonic()
        wait_for(lambda: len(ask(sentinel, "REPLICAS", "group")) == count)
        time_limit(time.monotonic() - began, 3, "discovery of a replica")


def test_a_new_password_reaches_the_sentinels(start):
    servers = start_servers(start, "keel", 2)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    assert ask(sentinel, "SET", "group", "auth-pass", "secret") == "OK"
    for server in servers:
        with server.client() as c:
            c.pipeline([["CONFIG", "SET", "masterauth", "secret"], ["CONFIG", "SET", "requirepass", "secret"],
                        ["CLIENT", "KILL", "TYPE", "normal"]])
    wait_for(lambda: "disconnected" not in fields(ask(sentinel, "MASTER", "group"))["flags"], 10)
    time.sleep(1)
    servers[0].kill(signal.SIGKILL)
    wait_for(lambda: named_by(sentinel) == address_of(servers[1]), 20)


def test_sentinels_get_a_password_though_they_share_groups(start):
    servers = start_servers(start, "keel", 1)
    sentinels = [start_sentinel(start, "keel", address_of(servers[0])) for _ in range(2)]
    for sentinel in sentinels:
        assert ask(sentinel, "MONITOR", "second", "127.0.0.1", servers[0].port, 2) == "OK"
    acquainted(sentinels, 0)
    wait_for(lambda: len(ask(sentinels[0], "SENTINELS", "second")) == 1, 10)
    assert fields(ask(sentinels[0], "SENTINELS", "group")[0])["link-refcount"] == "2"
    with sentinels[1].client() as c:
        assert c("ACL", "SETUSER", "default", ">secret") == "OK"
        assert c("ACL", "SETUSER", "default", "resetpass", ">secret") == "OK"
        assert c("CLIENT", "KILL", "TYPE", "normal") >= 1
    wait_for(lambda: ask(sentinels[0], "CKQUORUM", "group") != "OK 2 usable Sentinels. Quorum and failover authorization "
             "can be reached", 10)
    assert ask(sentinels[0], "CONFIG", "SET", "sentinel-pass", "secret") == "OK"
    wait_for(lambda: not isinstance(ask(sentinels[0], "CKQUORUM", "group"), Error), 10)
    wait_for(lambda: not isinstance(ask(sentinels[0], "CKQUORUM", "second"), Error), 10)


def test_a_primary_that_no_sentinel_names_refuses_writes(start):
    servers = start_servers(start, "keel", 2, config={"min-sentinels-to-write": 2, "min-sentinels-max-lag": 3})
    sentinels = [start_sentinel(start, "keel", address_of(servers[0])) for _ in range(3)]
    refused = Error("NOREPLICAS Not enough Sentinels say that this server is the primary.")

    def writes(server):
        reply = call(server, "SET", "k", 1)
        assert reply in ("OK", refused) or reply.code == "READONLY", reply
        return reply == "OK"
    wait_for(lambda: writes(servers[0]), 10)
    assert replication(servers[0])["min_sentinels_good_sentinels"] in ("2", "3")
    acquainted(sentinels, 1)
    heal = hurt(servers[0], "stop")
    new = replaced(servers, sentinels, servers[0])
    wait_for(lambda: writes(new), 10)
    time.sleep(2)
    heal()
    assert not writes(servers[0])
    for sentinel in sentinels[:2]:
        sentinel.kill()
    wait_for(lambda: not writes(new), 10)


def test_redis_documented_rights_suffice(start):
    """Those that Redis' manual gives to the user of a Sentinel."""
    rights = ("+multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info +client|setname +client|kill "
              "+script|kill").split()
    servers = start_servers(start, "keel", 2)
    for server in servers:
        with server.client() as c:
            assert c("ACL", "SETUSER", "watcher", "on", ">secret", "allchannels", *rights) == "OK"
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1, config={
        "sentinel auth-user": "group watcher", "sentinel auth-pass": "group secret"})
    acquainted([sentinel], 1)
    time.sleep(3)
    assert "sdown" not in sentinel.log()
    servers[0].kill(signal.SIGKILL)
    assert replaced(servers, [sentinel], servers[0]) is servers[1]


def test_invented_sentinels_do_not_hinder_a_failover(start):
    servers = start_servers(start, "keel", 2)
    sentinels = [start_sentinel(start, "keel", address_of(servers[0])) for _ in range(3)]
    acquainted(sentinels, 1)
    with servers[0].client() as c:
        c.pipeline([["PUBLISH", "__sentinel__:hello", "127.0.0.1,%d,%040x,0,group,127.0.0.1,%d,0" % (1 + i, i, servers[0].port)]
                    for i in range(200)])
        assert c("PUBLISH", "__sentinel__:hello", "127.0.0.1,1,%040x,4611686018427387903,group,127.0.0.1,%d,0" % (
            7, servers[0].port)) == 3
    assert ask(sentinels[0], "IS-MASTER-DOWN-BY-ADDR", "127.0.0.1", servers[0].port, 2 ** 62, "a" * 40)[1] == b"*"
    servers[0].kill(signal.SIGKILL)
    assert replaced(servers, sentinels, servers[0]) is servers[1]


def test_a_group_in_an_included_file(start, tmp_path):
    servers = start_servers(start, "keel", 2)
    included = tmp_path / "group.conf"
    included.write_text("sentinel monitor group 127.0.0.1 %d 1\nsentinel down-after-milliseconds group 1000\n" % servers[0].port)
    port = free_port()
    sentinel = start(text="bind 127.0.0.1\nport %d\ninclude %s\n" % (port, included), args=["--sentinel"], ready=False)
    sentinel.port = port
    wait_for(lambda: sentinel._answers(), 5)
    acquainted([sentinel], 1)
    servers[0].kill(signal.SIGKILL)
    assert replaced(servers, [sentinel], servers[0]) is servers[1]
    sentinel.kill()
    sentinel.wait_exit()
    sentinel.start(ready=False)
    wait_for(lambda: sentinel._answers(), 5)
    assert named_by(sentinel) == address_of(servers[1])
    sentinel.kill()
    sentinel.wait_exit()


def test_a_dead_server_behind_a_proxy_is_down(start):
    """Something takes connections, and drops them again: as a balancer does whose server is gone."""
    servers = start_servers(start, "keel", 2)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    servers[0].kill(signal.SIGKILL)
    servers[0].wait_exit()
    proxy = socket.create_server(("127.0.0.1", servers[0].port), reuse_port=False)
    stop = threading.Event()

    def take():
        while not stop.is_set():
            connection, _ = proxy.accept()
            threading.Timer(0.4, connection.close).start()
    threading.Thread(target=take, daemon=True).start()
    try:
        assert replaced(servers, [sentinel], servers[0]) is servers[1]
    finally:
        stop.set()
        proxy.close()
