# SPDX-License-Identifier: BSD-3-Clause
"""One Sentinel: its file, its commands, its scripts. What several do together stands in test_sentinel_failover.py."""
import os
import signal
import subprocess
import time

import pytest

from certificates import Authority, directives
from group import QUICK, replication
from keel import BINARY, SANITIZED, free_port, info_of, keel_only, tls_client, wait_for
from resp import Error
from sentinels import acquainted, address_of, ask, fields, named_by, replaced, start_sentinel, start_servers
from surroundings import Clock, Hosts, SmallDisk

pytestmark = keel_only


@pytest.fixture
def nobody_there():
    return "127.0.0.1", free_port()


def saved(sentinel, text):
    wait_for(lambda: text in sentinel.config_text(), 5, what="%r in the file:\n%s" % (text, sentinel.config_text()))


# --- sentinel.conf ---
def test_the_lines_of_the_operator_stay_as_they_are(start, nobody_there):
    mine = ("# who to call: 4711\r\n\nsentinel failover-timeout  'group'   180000\n"
            "Sentinel monitor group %s %d 1\n\n# a note\nsentinel parallel-syncs group 1\n" % nobody_there)
    port = free_port()
    sentinel = start(text=mine + "bind 127.0.0.1\nport %d\n" % port, args=["--sentinel"], ready=False)
    sentinel.port = port
    wait_for(lambda: sentinel._answers(), 5)
    saved(sentinel, "sentinel myid")
    text = sentinel.config_text()
    for line in mine.replace("\r", "").splitlines():
        assert line in text.splitlines()
    assert text.startswith("# who to call")
    assert ask(sentinel, "SET", "group", "parallel-syncs", 4) == "OK"
    changed = sentinel.config_text()
    assert changed == text.replace("parallel-syncs group 1", "parallel-syncs group 4")
    sentinel.kill()
    sentinel.wait_exit()


def test_redis_sentinel_and_keel_take_each_others_files(start, nobody_there):
    first = start_sentinel(start, "redis", nobody_there, config={"sentinel auth-pass": "group secret"})
    one_id = ask(first, "MYID")
    with open(first.config_file) as f:
        text = f.read()
    first.kill()
    first.wait_exit()
    second = start(text=text, args=["--sentinel"], ready=False)
    second.port = first.port
    wait_for(lambda: second._answers(), 5)
    assert ask(second, "MYID") == one_id
    assert ask(second, "FLUSHCONFIG") == "OK"
    text = second.config_text()
    second.kill()
    second.wait_exit()
    third = start(text=text, args=["--sentinel"], binary=first.binary, ready=False)
    third.port = first.port
    wait_for(lambda: third._answers(), 5)
    assert ask(third, "MYID") == one_id
    third.kill()
    third.wait_exit()


@pytest.mark.parametrize("lines,line,why", [
    ("sentinel monitor g 127.0.0.1 1 0", 1, "Quorum must be 1 or greater."),
    ("port 1\nsentinel down-after-milliseconds g 5", 2, "No such master with specified name."),
    ("\nsentinel monitor g db.example 1 1", 2, "Can't resolve instance hostname."),
    ("sentinel monitor g 127.0.0.1 1 1\nsentinel notification-script g /nowhere", 2, "Notification script seems"),
    ("sentinel nonsense 1", 1, "Unrecognized sentinel configuration statement."),
])
def test_a_wrong_line_ends_the_start(start, lines, line, why):
    sentinel = start(text=lines + "\n", args=["--sentinel"], ready=False)
    assert sentinel.wait_exit() == 1
    assert "at line %d" % line in sentinel.stderr() and why in sentinel.stderr()


def test_a_file_is_needed(tmp_path):
    done = subprocess.run([BINARY, "--sentinel", "--port", str(free_port())], capture_output=True, text=True, timeout=20)
    assert done.returncode == 1 and "needs config file on disk" in done.stderr


def test_a_full_disk_leaves_the_old_file(start, nobody_there):
    disk = SmallDisk(megabytes=1)
    sentinel = start_sentinel(start, "keel", nobody_there, surroundings=[disk])
    saved(sentinel, "sentinel myid")
    before = sentinel.config_text()
    with open(sentinel.file("fill"), "wb", buffering=0) as f, pytest.raises(OSError):
        while True:
            f.write(bytes(4096))
    assert ask(sentinel, "SET", "group", "quorum", 3) == Error("ERR Failed to save config file. Check server logs.")
    assert sentinel.config_text() == before
    os.unlink(sentinel.file("fill"))
    wait_for(lambda: " 3\n" in sentinel.config_text(), 5, what="it to be saved once there is room")


def test_kill_at_any_moment_leaves_a_file_that_can_be_read(start, nobody_there):
    sentinel = start_sentinel(start, "keel", nobody_there)
    saved(sentinel, "sentinel myid")
    one_id = ask(sentinel, "MYID")
    stored = 1
    assert ask(sentinel, "SET", "group", "parallel-syncs", stored) == "OK"
    for turn in range(15):
        with sentinel.client() as c:
            end = time.monotonic() + 0.005 * turn
            acknowledged = stored
            while time.monotonic() < end:
                acknowledged += 1
                assert c("SENTINEL", "SET", "group", "parallel-syncs", acknowledged) == "OK"
            c.send("SENTINEL", "SET", "group", "parallel-syncs", acknowledged + 1)
        sentinel.kill(signal.SIGKILL)
        sentinel.wait_exit()
        sentinel.expect_exit = False
        sentinel.start()
        assert ask(sentinel, "MYID") == one_id
        stored = int(fields(ask(sentinel, "MASTER", "group"))["parallel-syncs"])
        assert stored in (acknowledged, acknowledged + 1), "an acknowledged change survives the crash"


def test_a_copied_file_gets_an_id_of_its_own(start):
    servers = start_servers(start, "keel", 1)
    first = start_sentinel(start, "keel", address_of(servers[0]))
    saved(first, "sentinel myid")
    twin = start(text=first.config_text().replace("port %d" % first.port, "port %d" % free_port(), 1), args=["--sentinel"],
                 ready=False)
    twin.port = int(twin.config_text().split("port ")[1].split()[0])
    wait_for(lambda: twin._answers(), 5)
    wait_for(lambda: ask(first, "MYID") != ask(twin, "MYID"), 10)
    acquainted([first, twin], 0)
    twin.kill()
    twin.wait_exit()


# --- Commands ---
def test_fields_are_those_of_redis(start):
    servers = start_servers(start, "keel", 2)
    sentinels = [start_sentinel(start, kind, address_of(servers[0])) for kind in ("keel", "redis")]
    acquainted(sentinels, 1)
    for command in ("MASTER", "REPLICAS", "SENTINELS", "MASTERS"):
        ours, theirs = [ask(s, command, *(() if command == "MASTERS" else ("group",))) for s in sentinels]
        first = lambda reply: reply if command == "MASTER" else reply[0]  # noqa: E731
        assert first(ours)[::2] == first(theirs)[::2]
        own = fields(first(ours))
        same = [name for name in ("ip", "port", "flags", "quorum", "master-link-status", "slave-priority") if name in own]
        if command != "SENTINELS":
            assert [own[name] for name in same] == [fields(first(theirs))[name] for name in same]
    infos = [info_of(s.client(), "sentinel") for s in sentinels]
    assert infos[0]["master0"] == infos[1]["master0"]
    assert set(infos[1]) <= set(infos[0])


def test_errors_are_those_of_redis(start, nobody_there):
    sentinels = [start_sentinel(start, kind, nobody_there) for kind in ("keel", "redis")]
    for words in (["MASTER", "x"], ["SET", "group", "quorum", "0"], ["SET", "group", "nonsense", "1"], ["CONFIG", "SET", "a", "b"],
                  ["MONITOR", "group", "127.0.0.1", "1", "1"], ["MONITOR", "g", "db.example", "1", "1"], ["CKQUORUM"],
                  ["MONITOR", "g", "127.0.0.1", "1", "0"], ["MONITOR", "g", "127.0.0.1", "x", "1"], ["FAILOVER", "group"],
                  ["SET", "group", "notification-script", "/bin/true"], ["SIMULATE-FAILURE", "x"],
                  ["CONFIG", "SET", "announce-port", "-1"], ["GET-MASTER-ADDR-BY-NAME", "x"], ["NONSENSE"]):
        ours, theirs = [ask(s, *words) for s in sentinels]
        assert ours == theirs, words
    for words in (["GET", "k"], ["PUBLISH", "news", "x"], ["CONFIG", "GET", "port"], ["ROLE"]):
        with sentinels[0].client() as a, sentinels[1].client() as b:
            assert a(*words) == b(*words)


def test_forgotten_members_come_back_only_if_they_are_alive(start):
    servers = start_servers(start, "keel", 3)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel])
    servers[2].kill()
    servers[2].wait_exit()
    assert ask(sentinel, "FORGET", "group", "127.0.0.1", servers[2].port) == "OK"
    assert len(ask(sentinel, "REPLICAS", "group")) == 1
    assert isinstance(ask(sentinel, "FORGET", "group", "127.0.0.1", servers[2].port), Error)
    assert ask(sentinel, "RESET", "gr*") == 1
    servers[0].kill(signal.SIGKILL)  # at once: what was known before is used
    assert replaced(servers, [sentinel], servers[0]) is servers[1]


# --- Scripts ---
def script(sentinel_dir, name, text):
    path = os.path.join(sentinel_dir, name)
    with open(path, "w") as f:
        f.write("#!/bin/sh\n" + text)
    os.chmod(path, 0o755)
    return path


def test_scripts_get_events_in_order_and_are_repeated(start, tmp_path):
    servers = start_servers(start, "keel", 2)
    said, clients = tmp_path / "said", tmp_path / "clients"
    notify = script(tmp_path, "notify", 'echo "$1 $2" >> %s\n' % said)
    reconfigure = script(tmp_path, "reconfigure", 'echo "$@" >> %s; [ $(wc -l < %s) -gt 1 ]\n' % (clients, clients))
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1, config={
        "sentinel notification-script": "group " + notify, "sentinel client-reconfig-script": "group " + reconfigure})
    acquainted([sentinel], 1)
    assert ask(sentinel, "DEBUG", "SCRIPT-RETRY-DELAY", 100) == "OK"
    assert ask(sentinel, "FAILOVER", "group") == "OK"
    replaced(servers, [sentinel], servers[0])
    wait_for(lambda: clients.exists() and len(clients.read_text().splitlines()) == 2, 10, what="a second try")
    line = "group leader start 127.0.0.1 %d 127.0.0.1 %d" % (servers[0].port, servers[1].port)
    assert clients.read_text().splitlines() == [line, line]
    wait_for(lambda: "+switch-master" in said.read_text(), 10)
    events = [event.split()[0] for event in said.read_text().splitlines()]
    wanted = ["+monitor", "+new-epoch", "+try-failover", "+vote-for-leader", "+elected-leader", "+failover-state-select-slave",
              "+selected-slave", "+promoted-slave", "+failover-state-reconf-slaves", "+failover-end", "+switch-master"]
    assert [event for event in events if event in wanted] == wanted


def test_a_script_that_hangs_is_ended(start, nobody_there, tmp_path):
    hang = script(tmp_path, "hang", "sleep 1000\n")
    sentinel = start_sentinel(start, "keel", nobody_there, config={"sentinel notification-script": "group " + hang})
    assert ask(sentinel, "DEBUG", "SCRIPT-MAX-RUNTIME", 200) == "OK"
    sentinel.wait_log("-script-timeout " + hang)
    with sentinel.client() as c:
        assert c("PING") == "PONG"
    wait_for(lambda: any(job[3] == b"scheduled" for job in ask(sentinel, "PENDING-SCRIPTS")), 5)


# --- Surroundings ---
def test_names_of_servers(start):
    names = Hosts("127.0.0.1 localhost db1.example db2.example")
    servers = [start(dict(QUICK, **{"replica-announce-ip": "db1.example"}), surroundings=[names])]
    servers.append(start(dict(QUICK, replicaof="db1.example %d" % servers[0].port, **{"replica-announce-ip": "db2.example"}),
                         surroundings=[names]))
    sentinel = start_sentinel(start, "keel", ("db1.example", servers[0].port), quorum=1, surroundings=[names],
                              config={"sentinel resolve-hostnames": "yes", "sentinel announce-hostnames": "yes"})
    acquainted([sentinel], 1)
    assert named_by(sentinel) == ("db1.example", servers[0].port)
    assert fields(ask(sentinel, "REPLICAS", "group")[0])["name"] == "db2.example:%d" % servers[1].port
    servers[0].kill(signal.SIGKILL)
    wait_for(lambda: named_by(sentinel) == ("db2.example", servers[1].port), 20)
    saved(sentinel, "sentinel monitor group db2.example")
    servers[0].wait_exit()
    servers[0].expect_exit = False
    servers[0].start()
    wait_for(lambda: replication(servers[0]).get("master_host") == "db2.example", 20)
    assert ask(sentinel, "CONFIG", "SET", "announce-hostnames", "no") == "OK"
    assert named_by(sentinel) == ("127.0.0.1", servers[1].port)


def test_a_wall_clock_that_jumps_changes_nothing(start):
    clock = Clock()
    servers = start_servers(start, "keel", 2)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1, surroundings=[clock])
    acquainted([sentinel], 1)
    for seconds in (3600, -7200):
        clock.jump(seconds)
        time.sleep(0.5)
    assert fields(ask(sentinel, "MASTER", "group"))["flags"] == "master"
    assert "tilt" not in sentinel.log()


def test_tls_passwords_and_renamed_commands(start):
    authority = Authority()
    authority.issue("server")
    secure = dict(directives(authority, 0, tls_replication="yes"), requirepass="secret", masterauth="secret",
                  **{"rename-command": "CONFIG guarded"})
    servers = [start(dict(QUICK, **dict(secure, **{"tls-port": free_port()})), ready=False)]
    servers.append(start(dict(QUICK, replicaof="127.0.0.1 %d" % servers[0].port, **dict(secure, **{"tls-port": free_port()})),
                         ready=False))
    for server in servers:
        server.tls = tls_client(authority, "server")
        server.expect_exit = False
        wait_for(lambda: server._answers(), 10)

    def role(server):
        with server.client() as c:
            assert c("AUTH", "secret") == "OK"
            return info_of(c, "replication")
    wait_for(lambda: role(servers[1])["master_link_status"] == "up", 10)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1, config=dict(
        {name: value for name, value in directives(authority, 0, tls_replication="yes").items() if name.endswith(("file", "replication"))},
        **{"sentinel auth-pass": "group secret", "sentinel rename-command": "group CONFIG guarded"}))
    acquainted([sentinel], 1)
    servers[0].kill(signal.SIGKILL)
    wait_for(lambda: named_by(sentinel)[1] == servers[1].port and role(servers[1])["role"] == "master", 20)
    authority.remove()


def test_a_user_without_a_right_is_named_before_it_is_needed(start):
    servers = start_servers(start, "keel", 1)
    with servers[0].client() as c:
        assert c("ACL", "SETUSER", "watcher", "on", ">secret", "&*", "+@all", "-slaveof") == "OK"
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), config={
        "sentinel auth-user": "group watcher", "sentinel auth-pass": "group secret"})
    sentinel.wait_log("rejected a command that failover needs: NOPERM .*'slaveof'")
    assert replication(servers[0])["role"] == "master"
    assert "secret" not in sentinel.log()


def test_strangers_on_the_hello_channel(start):
    servers = start_servers(start, "keel", 2)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    before = rss(sentinel)
    good = "127.0.0.1,%d,%040x,0,group,127.0.0.1,%d,0"
    with servers[0].client() as c:
        c.pipeline([["PUBLISH", "__sentinel__:hello", good % (1 + i % 60000, i, servers[0].port)] for i in range(20000)])
        for text in ("", "a,b", "\x00" * 100, "x" * 100000, good % (5, 5, 5) + ",", "1,1,%040x,9999999999999999999,group,h,1,1" % 7):
            c("PUBLISH", "__sentinel__:hello", text)
    with sentinel.client() as c:
        assert c("PUBLISH", "__sentinel__:hello", "nonsense") == 1
        assert c("PING") == "PONG"
    assert len(ask(sentinel, "SENTINELS", "group")) <= 100
    assert sentinel.log().count("+sentinel ") <= 100
    assert SANITIZED or rss(sentinel) - before < 20 << 20, "a sanitizer keeps what was freed"


def rss(server):
    with open("/proc/%d/statm" % server.pid) as f:
        return int(f.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
