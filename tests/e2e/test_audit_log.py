# SPDX-License-Identifier: BSD-3-Clause
"""The audit log."""
import datetime
import json
import os
import re
import resource
import signal
import stat
import subprocess

import pytest

from certificates import Authority, directives
from clusters import cluster, id_of, slot_of
from group import linked, primary, replica_of, together
from keel import BINARY, free_port, keel_only, plain_only, tls_client, wait_for
from model_store import BAD, THROUGH, start_store
from resp import Client, Error
from sentinels import start_sentinel
from slot_migrations import migrate, put_keys
from surroundings import LogRotation, SmallDisk

pytestmark = keel_only
FILE = "audit.log"
AUDITED = {"audit-file": FILE, "audit-commands": '"+@admin +@dangerous -info"'}
WRITES = {"audit-file": FILE, "audit-commands": '"+@write +@scripting +exec"'}
MISCONF = Error("MISCONF the audit log can't be written")


def read_lines(server, name=FILE):
    with open(server.file(name), encoding="ascii") as file:
        return [json.loads(line) for line in file if line.endswith("\n")]


def shut_down(server):
    """The lines, after a clean shutdown has flushed them."""
    server.kill()
    assert server.wait_exit() == 0
    return read_lines(server)


def select(lines, *fields, event="command"):
    return [tuple(line.get(field) for field in fields) for line in lines if line["event"] == event]


def is_consecutive(lines):
    return [line["seq"] for line in lines] == list(range(1, len(lines) + 1))


def audit_info(server):
    return {name[len("audit_"):]: value for name, value in server.info("stats").items() if name.startswith("audit_")}


def wait_blocked(server, count):
    wait_for(lambda: server.info("clients")["blocked_clients"] == str(count))


def limit_file_size(server, size):
    """Writes beyond this size fail, as on a full disk. It also applies to the server's log."""
    resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


def test_fields_of_a_line(start):
    server = start(dict(AUDITED, **{"rename-command": "flushdb hidden-name"}), environment={"TZ": "Asia/Tokyo"})
    began = datetime.datetime.now(datetime.timezone.utc)
    with server.client() as c:
        c.pipeline([["SELECT", 2], ["SET", "k", "v"], ["SORT", "k", "STORE", "to"], ["hidden-name"], ["FLUSHALL", "x", "y"], ["KEYS"]])
        client = {"address": re.search(r"\baddr=(\S+)", c("CLIENT", "INFO").decode())[1], "client_id": c("CLIENT", "ID")}
    wait_for(lambda: audit_info(server) == {"lines": "5", "dropped_lines": "0", "last_write_status": "ok"})
    lines = shut_down(server)
    assert is_consecutive(lines) and (lines[0]["event"], lines[-1]["event"]) == ("start", "stop")
    assert began <= datetime.datetime.fromisoformat(lines[1].pop("time")) <= datetime.datetime.now(datetime.timezone.utc)
    assert lines[1] == dict(client, seq=2, event="command", user="default", db=2, command="sort", keys=["k", "to"], outcome="error",
                            error="WRONGTYPE")
    assert select(lines[2:], "command", "outcome", "error") == [
        ("flushdb", "ok", None), ("flushall", "error", "ERR"), ("keys", "rejected", "ERR")]
    assert stat.S_IMODE(os.stat(server.file(FILE)).st_mode) == 0o600


def test_it_is_off_by_default_and_cannot_be_changed(server, c):
    for name, value in (("audit-file", FILE), ("audit-commands", "-@all"), ("audit-on-error", "refuse")):
        assert "immutable" in c("CONFIG", "SET", name, value)
    assert audit_info(server) == {"lines": "0", "dropped_lines": "0", "last_write_status": "ok"}


def test_logins_and_denials(start):
    server = start(dict(AUDITED, user=["ann on >right ~own:* +@all -set", "bob on >right ~* +@all"]))
    with server.client() as c:
        c.pipeline([["AUTH", "ann", "wrong"], ["AUTH", "swapped", "ann"], ["HELLO", 2, "AUTH", "ann", "right"], ["SET", "own:1", "v"],
                    ["MGET", "own:1", "other"], ["PUBLISH", "news", "v"], ["GET", "own:1"], ["EVAL", "redis.call('get', 'other')", 0],
                    ["MULTI"], ["ACL", "SETUSER", "ann", "-get"], ["GET", "own:1"], ["EXEC"], ["AUTH", "bob", "right"],
                    ["ACL", "SETUSER", "default", "off"], ["RESET"], ["FLUSHALL"], ["AUTH", "bob", "right"], ["ACL", "DELUSER", "bob"]])
    lines = shut_down(server)
    assert select(lines, "user", "method", "outcome", event="login")[:4] == [
        ("ann", "password", "denied"), (None, "password", "denied"), ("ann", "password", "ok"), ("bob", "password", "ok")]
    assert select(lines, "user", "command", "via", "outcome", "reason", "object") == [
        ("ann", "set", None, "denied", "command", None), ("ann", "mget", None, "denied", "key", "other"),
        ("ann", "publish", None, "denied", "channel", "news"), ("ann", "get", "script", "denied", "key", "other"),
        ("ann", "acl|setuser", "exec", "ok", None, None), ("ann", "get", "exec", "denied", "command", None),
        ("bob", "acl|setuser", None, "ok", None, None), (None, "flushall", None, "rejected", None, None),
        ("bob", "acl|deluser", None, "ok", None, None)]


def test_logins_by_certificate(start):
    authority, port = Authority(), free_port()
    try:
        for name in ("server", "ann", "unknown"):
            authority.issue(name, "/CN=" + name)
        config = dict(AUDITED, **directives(authority, port, tls_auth_clients_user="CN"), user="ann on ~* +@all")
        server = start(dict(config, port=free_port()))
        for name in ("ann", "unknown"):
            with Client(port, tls=tls_client(authority, name)) as c:
                assert c("FLUSHALL") == "OK"
        lines = shut_down(server)
    finally:
        authority.remove()
    assert select(lines, "user", "method", "outcome", event="login") == [
        ("ann", "certificate", "ok"), ("unknown", "certificate", "denied")]
    assert select(lines, "user") == [("ann",), ("default",)]


def test_no_value_or_password_is_logged(start):
    server = start({"audit-file": FILE, "audit-commands": "+@all"})
    commands = [
        "SET k SECRET", "SET SECRET", "SECRET", "ECHO SECRET", "EXPIRE k 1 SECRET", "AUTH SECRET", "AUTH SECRET default",
        "HELLO 2 AUTH default SECRET", "CONFIG SETT requirepass SECRET", "CONFIG SET requirepas SECRET", "CONFIG SET hz requirepass SECRET",
        "ACL SETUSER ann SECRET", "ACL SETUSER >SECRET", "ACL GETUSER ann SECRET", "ACL DRYRUN default SET k SECRET",
        "DEBUG LOG SECRET", "MIGRATE 127.0.0.1 %d missing 0 1000 AUTH2 ann SECRET" % server.port, "RESTORE r 0 SECRET",
        "CONFIG SET hz 20 masterauth SECRET", "ACL SETUSER ann on >SECRET #" + "5ec2e7" * 10 + "0000 ~own:* +get"]
    with server.client() as c:
        c("EVAL", "return redis.error_reply('SECRET SECRET')", 0, "SECRET")
        c.pipeline(command.split() for command in commands)
    arguments = select(shut_down(server), "args")
    assert len(arguments) >= len(commands) and not re.search("SECRET|5ec2e7", server.text(FILE))
    assert arguments[-2:] == [(["hz", "20", "masterauth", "(redacted)"],), (["ann", "on", "(redacted)", "(redacted)", "~own:*", "+get"],)]


def test_binary_and_huge_key_names(start):
    server = start(WRITES)
    binary = bytes(range(256)) + b'\\x41"}\n{"seq":1}'
    with server.client() as c:
        c.pipeline([["DEL", binary, ""], ["DEL", b"\xff" * 1_000_000], ["DEL"] + [""] * 50_000])
    (names, whole), (huge, huge_is_cut), (many, many_is_cut) = select(shut_down(server), "keys", "truncated")
    assert [name.encode().decode("unicode_escape").encode("latin-1") for name in names] == [binary, b""] and whole is None
    assert huge == ["\\xff" * 512] and huge_is_cut
    assert 1000 < len(many) < 3000 and many_is_cut


@pytest.mark.parametrize("threads", [1, 3])
def test_transactions_scripts_and_the_consistency_prefix(start, threads):
    server = start(dict(WRITES, **{"io-threads": threads, "io-threads-always-active": "yes"}))
    library = "#!lua name=lib\nredis.register_function('f', function(keys) return redis.call('del', keys[1]) end)"
    with server.client() as c:
        c.pipeline([["MULTI"], ["SET", "never", "v"], ["DISCARD"], ["MULTI"], ["SET", "a", "v"], ["LPUSH", "a", "v"], ["GET", "a"],
                    ["EVAL", "redis.call('select', 3) redis.call('set', 'b', 1) redis.pcall('set')", 1, "declared"], ["EXEC"],
                    ["FUNCTION", "LOAD", library], ["FCALL", "f", 1, "c"], ["CONSISTENCY", "EVENTUAL", "SET", "d", "v"],
                    ["CONSISTENCY", "QUORUM", "SET", "e", "v"]])
    assert select(shut_down(server), "command", "db", "keys", "via", "outcome") == [
        ("set", 0, ["a"], "exec", "ok"), ("lpush", 0, ["a"], "exec", "error"), ("set", 3, ["b"], "script", "ok"),
        ("set", 3, [], "script", "rejected"), ("eval", 0, ["declared"], "exec", "ok"), ("exec", 0, [], None, "ok"),
        ("function|load", 0, [], None, "ok"), ("del", 0, ["c"], "function", "ok"), ("fcall", 0, ["c"], None, "ok"),
        ("set", 0, ["d"], None, "ok"), ("set", 0, ["e"], None, "rejected")]


def test_a_blocked_command_has_one_line(start):
    server = start({"audit-file": FILE, "audit-commands": '"+@blocking +keys"', "user": "ann on nopass ~* +@all"})
    clients = {name: server.client() for name in ("served", "cancelled", "revoked", "closed", "shutdown")}
    cancelled_id = clients["cancelled"]("CLIENT", "ID")
    clients["revoked"]("AUTH", "ann", "any")
    for name, client in clients.items():
        client.send("BLPOP", name, 0)
    wait_blocked(server, 5)
    with server.client() as c:
        c.pipeline([["BLPOP", "timeout", 0.01], ["RPUSH", "served", 1], ["CLIENT", "UNBLOCK", cancelled_id, "ERROR"],
                    ["ACL", "SETUSER", "ann", "-blpop"], ["RPUSH", "revoked", 1], ["DEBUG", "POPULATE", 50_000], ["KEYS", "none*"]])
    assert server.info("stats")["total_sliced_commands"] == "1"
    clients["closed"].close()
    wait_blocked(server, 1)
    assert select(shut_down(server), "keys", "outcome") == [
        (["timeout"], "ok"), (["served"], "ok"), (["cancelled"], "error"), (["revoked"], "denied"), ([], "ok"),
        (["closed"], "unfinished"), (["shutdown"], "unfinished")]
    for client in clients.values():
        client.close()


def test_replication_and_loading_are_not_logged(start):
    config = {"audit-file": FILE, "audit-commands": '"+@write +psync +replconf"', "appendonly": "yes", "consistency-voters": 3}
    first = primary(start, config)
    replicas = [replica_of(start, first, config) for _ in range(2)]
    linked(*replicas)
    with first.client() as c:
        wait_for(lambda: c("CONSISTENCY", "QUORUM", "GET", "a") is None)
        c.pipeline([["SET", "a", 1], ["EVAL", "redis.call('set', 'b', 1)", 0], ["WAIT", 2, 0]])
    together(first, *replicas)
    with replicas[0].client() as c:
        assert c("SET", "c", 1).code == "READONLY"
    assert select(shut_down(replicas[0]), "command", "outcome", "error") == [("set", "rejected", "READONLY")]
    first.restart()
    lines = shut_down(first)
    assert [keys for command, keys in select(lines, "command", "keys") if command == "set"] == [["a"], ["b"]]
    assert ("psync",) in select(lines, "command") and not re.search('"ack"|"keel-voter"', first.text(FILE), re.I)
    assert select(lines, "seq", event="start") == [(1,), (1,)]


@plain_only
def test_the_coordinator_names_the_client_of_a_command_over_all_shards(start):
    *primaries, coordinator = cluster(start, 2, 1, config={**AUDITED, "rename-command": "flushdb hidden-name"})
    for node in primaries:
        with node.client() as c:
            assert c("ACL", "SETUSER", "ann", "on", "nopass", "+@all", "-flushall") == "OK"
    with coordinator.client() as c:  # a replica, which runs no part of a flush
        client = re.search(r"\baddr=(\S+)", c("CLIENT", "INFO").decode())[1], c("CLIENT", "ID")
        assert c.pipeline([["CLUSTER", "FANOUT", *words.split()] for words in (
            "FLUSHALL", "DBSIZE", "hidden-name", "CONFIG SET hz 20 site-auth hunter")]) == ["OK", 0, "OK", "OK"]
        assert c("CLUSTER", "FANOUT", "ACL", "SETUSER", "bob", "hunter").code == "ERR"
        assert c.pipeline([["ACL", "SETUSER", "ann", "on", "nopass", "+@all"], ["AUTH", "ann", ""]]) == ["OK", "OK"]
        assert c("CLUSTER", "FANOUT", "FLUSHALL").code == "NOPERM"
    lines = shut_down(coordinator)
    assert "hunter" not in str(lines)
    sent = [line for line in lines if line.get("via") == "fanout"]
    assert select(sent, "command", "user", "args", "outcome", "error") == [
        ("flushall", "default", None, "ok", None),
        ("flushdb", "default", None, "ok", None),
        ("config|set", "default", ["hz", "20", "site-auth", "(redacted)"], "ok", None),
        ("acl|setuser", "default", ["bob", "(redacted)"], "error", "ERR"),
        ("flushall", "ann", None, "error", "NOPERM")]
    assert set(select(sent, "address", "client_id")) == {client}


@plain_only
def test_a_slot_import_logs_its_start_but_not_its_keys(start):
    source, target = cluster(start, 2, config={"audit-file": FILE, "audit-commands": '"+@write +cluster|syncslots"'})
    put_keys(source, 10)
    migrate(source, target)
    (first, arguments), *others = select(shut_down(target), "command", "args")
    assert (first, arguments[0]) == ("cluster|syncslots", "ESTABLISH")
    assert all(command == first for command, _ in others)


@plain_only
def test_sentinel(start):
    watched = start()
    sentinel = start_sentinel(start, "keel", ("127.0.0.1", watched.port), config=dict(AUDITED, dir=watched.dir))
    with sentinel.client() as c:
        c.pipeline([["SENTINEL", "SET", "group", "auth-pass", "SECRET"], ["SENTINEL", "SET", "group", "auth-pas", "SECRET"]])
    sentinel.restart()
    sentinel.kill()
    sentinel.wait_exit()
    lines = read_lines(watched)
    assert select(lines, "command", "args", "outcome") == [("sentinel|set", ["group", "auth-pass", "(redacted)"], "ok"),
                                                           ("sentinel|set", ["group", "(redacted)", "(redacted)"], "error")]
    assert len(select(lines, event="stop")) == 2


def test_commands_that_end_the_process(start):
    server = start(AUDITED)
    with server.client() as c:
        c("BGSAVE")
        wait_for(lambda: server.info("persistence")["rdb_bgsave_in_progress"] == "0")
        c.send("DEBUG", "RESTART")
    server.wait_log("(?s)Ready to accept.*Ready to accept")
    with server.client() as c:
        c.send("SHUTDOWN", "NOSAVE")
        assert server.wait_exit() == 0
    assert [(line["seq"], line.get("command", line["event"]), line.get("outcome")) for line in read_lines(server)] == [
        (1, "start", None), (2, "bgsave", "ok"), (3, "debug", "unfinished"), (4, "stop", None),
        (1, "start", None), (2, "shutdown", "ok"), (3, "stop", None)]


def test_lines_are_written_while_the_event_loop_is_busy(start):
    server = start(AUDITED)
    with server.client() as c:
        c.send("EVAL", "redis.call('flushall') while true do end", 0)
        wait_for(lambda: select(read_lines(server), "command") == [("flushall",)])
        server.kill(signal.SIGKILL)
        server.wait_exit()
    with open(server.file(FILE), "a") as file:
        file.write('{"seq":3,"ti')
    server.restart()
    assert json.loads(server.text(FILE).splitlines()[3])["event"] == "start"


@pytest.mark.parametrize("tool", ["mv", "logrotate"])
def test_rotation(start, tool):
    server = start(AUDITED)
    with server.client() as c:
        c("FLUSHDB")
        wait_for(lambda: len(read_lines(server)) == 2)
        if tool == "mv":
            os.rename(server.file(FILE), server.file(FILE + ".1"))
        else:
            LogRotation(server, FILE, "delaycompress").rotate()
        c("FLUSHALL")
    lines = shut_down(server)
    assert select(lines, "command") == [("flushall",)] and is_consecutive(read_lines(server, FILE + ".1") + lines)
    assert stat.S_IMODE(os.stat(server.file(FILE)).st_mode) == 0o600


def test_a_full_disk_delays_lines_and_then_drops_them(start):
    server = start(WRITES, surroundings=[SmallDisk(megabytes=20)])
    with open(server.file("filler"), "wb") as filler:
        filler.write(bytes(19 << 20))
    with server.client() as c:
        assert set(c.pipeline([["DEL"] + [b"\xff" * 512] * 4] * 2000)) == {0}
        wait_for(lambda: audit_info(server)["last_write_status"] == "err")
        server.wait_log("Can't write the audit log .*No space left")
        dropped = int(audit_info(server)["dropped_lines"])
        assert dropped > 0
        os.remove(server.file("filler"))
        wait_for(lambda: audit_info(server) == {"lines": str(2001 - dropped), "dropped_lines": str(dropped), "last_write_status": "ok"})
    lines = shut_down(server)
    assert (len(lines), lines[-1]["seq"]) == (2002 - dropped, 2002)


def test_refusal_and_recovery(start):
    server = start({"audit-file": FILE, "audit-on-error": "refuse", "loglevel": "nothing"})
    with server.client() as c, server.client() as queued:
        assert queued.pipeline([["MULTI"], ["SET", "in-multi", 1], ["FLUSHDB"]])[-1] == "QUEUED"
        assert c("SET", "kept", 1) == "OK"
        limit_file_size(server, server.size(FILE) + 20)
        wait_for(lambda: c("KEYS", "*") == MISCONF)
        assert c.pipeline([["GET", "kept"], ["FLUSHALL"], ["CONSISTENCY", "EVENTUAL", "SORT", "kept"]]) == [b"1", MISCONF, MISCONF]
        assert c("EVAL", "return redis.call('get', 'kept')", 0) == b"1"
        assert c("EVAL", "return redis.call('flushall')", 0).code == "MISCONF"
        assert queued("EXEC") == Error("EXECABORT Transaction discarded because of: " + MISCONF)
        assert audit_info(server)["last_write_status"] == "err"
        with server.client() as new:
            assert new.pipeline([["AUTH", "default", "any"], ["FLUSHALL"]]) == ["OK", MISCONF]

        os.rename(server.file(FILE), server.file("full.log"))
        limit_file_size(server, resource.RLIM_INFINITY)
        wait_for(lambda: c("KEYS", "*") == [b"kept"])
    lines = shut_down(server)
    assert server.text("full.log").endswith("}\n") and is_consecutive(read_lines(server, "full.log") + lines)
    assert ("flushall", "script", "rejected", "MISCONF") in select(lines, "command", "via", "outcome", "error")


def test_refusal_keeps_the_links_of_replicas(start):
    server = primary(start, {"audit-file": FILE, "audit-on-error": "refuse"})
    replica = replica_of(start, server)
    linked(replica)
    with server.client() as c, replica.client() as r:
        assert c.pipeline([["SET", "k", 1], ["WAIT", 1, 25000]]) == ["OK", 1]
        limit_file_size(server, 1)
        wait_for(lambda: c("KEYS", "x") == MISCONF)
        assert r("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") == "OK"
        wait_for(lambda: re.search(b"settings_mismatches:1|connected_slaves:0", c("INFO", "settings", "replication")), 30)
        assert b"connected_slaves:1" in c("INFO", "replication")
        assert c("REPLCONF", "keel-stream", "stop", "odd") != MISCONF
    limit_file_size(server, resource.RLIM_INFINITY)


def test_shutdown_while_the_log_cannot_be_written(start):
    server = start(dict(AUDITED, loglevel="nothing"))
    limit_file_size(server, 1)
    with server.client() as c:
        assert c("FLUSHALL") == "OK"
    assert [line["event"] for line in shut_down(server)] == ["start"]


@pytest.mark.parametrize("text, message", [
    ("audit-file audit.log", ""), ("audit-file missing/audit.log", "No such file"), ("audit-file .", "not a regular file"),
    ("audit-file /dev/stderr", ""), ("audit-file /dev/null", "it is /dev/null"),
    ("audit-commands +@nothing", "'+@nothing'"), ('audit-commands "+get ~key"', "'~key'"), ("audit-commands +select|0", "'+select|0'"),
    ("audit-commands +", "'+'"), ("audit-on-error stop", "continue, refuse")])
def test_check_config(tmp_path, text, message):
    (tmp_path / "test.conf").write_text(text)
    done = subprocess.run([BINARY, "test.conf", "--check-config", "--bind", "127.0.0.1"], cwd=tmp_path, capture_output=True, text=True,
                          timeout=60)
    assert (done.returncode != 0) == bool(message) and message in done.stderr
    assert os.listdir(tmp_path) == ["test.conf"]


def test_a_pipe_gets_every_line_although_its_reader_stalls(start, tmp_path):
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    without_reader = start({"audit-file": pipe}, ready=False)
    assert without_reader.wait_exit() != 0 and "nothing reads from it" in without_reader.log()

    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        server = start(WRITES | {"audit-file": pipe})
        os.set_blocking(reader.fileno(), True)
        with server.client() as c:
            c.pipeline([["DEL", *["k" * 500] * (i % 12 + 1)] for i in range(400)])
        wait_for(lambda: audit_info(server)["last_write_status"] == "err")
        lines = [json.loads(reader.readline()) for _ in range(401)]
        assert is_consecutive(lines) and len(select(lines)) == 400
        wait_for(lambda: audit_info(server)["last_write_status"] == "ok")

        with server.client() as c:
            c.pipeline([["DEL", "k" * 500]] * 400)
        server.kill()
        assert server.wait_exit() == 0 and "Can't sync" not in server.log()


def test_the_log_does_not_overwrite_the_lines_in_a_redirected_output(tmp_path):
    port, path = free_port(), tmp_path / "output"
    with open(path, "w") as output:
        process = subprocess.Popen([BINARY, "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--audit-file", "/dev/stdout"],
                                   cwd=tmp_path, stdout=output)
    try:
        wait_for(lambda: "Ready to accept" in path.read_text())
    finally:
        process.terminate()
        process.wait(60)
    assert [json.loads(line)["event"] for line in path.read_text().splitlines() if line.startswith("{")] == ["start", "stop"]


def test_the_server_does_not_start_without_its_audit_file(start):
    server = start({"audit-file": "/dev/zero"}, ready=False)
    assert server.wait_exit() != 0 and "not a terminal" in server.log()
    server = start({"audit-file": "missing/audit.log"}, ready=False)
    assert server.wait_exit() == 1 and "Can't open the audit-file 'missing/audit.log'" in server.stderr()


def test_a_busy_script_does_not_suspend_refusal(start):
    server = start(dict(AUDITED, **{"audit-on-error": "refuse", "busy-reply-threshold": 10}))
    with server.client() as c, server.client() as other:
        limit_file_size(server, 1)
        wait_for(lambda: other("KEYS", "x") == MISCONF)
        c.send("EVAL", "while true do end", 0)
        wait_for(lambda: other("PING") != "PONG")
        assert other("SHUTDOWN", "NOSAVE") == MISCONF
        assert other("SCRIPT", "KILL") == "OK"
    limit_file_size(server, resource.RLIM_INFINITY)


def test_unauthenticated_clients_write_short_lines(start):
    server = start(dict(AUDITED, requirepass="secret"))
    with server.client() as c:
        assert c("CONFIG", "GET", *[b"\xff" * 300] * 6).code == "NOAUTH"
    assert select(shut_down(server), "command", "args", "outcome") == [("config|get", None, "rejected")]


def test_misplaced_passwords_are_redacted(start):
    server = start(AUDITED)
    with server.client() as c:
        assert all(isinstance(reply, Error) for reply in c.pipeline([["ACL", "SETUSER", "bob on >hunter2"], ["AUTH", "hunter2"]]))
    lines = shut_down(server)
    assert "hunter2" not in str(lines) and select(lines, "outcome", event="login") == [("denied",)]


@plain_only
def test_a_slot_import_cannot_flush_the_node_unnoticed(start):
    target, source = cluster(start, 2, config=AUDITED)
    with target.client() as c, target.client() as link:
        assert c("SET", "b", 1) == "OK"
        slot = slot_of("a")
        assert link("CLUSTER", "SYNCSLOTS", "ESTABLISH", "SOURCE", id_of(source), "NAME", "a" * 40, "SLOTSRANGE", slot, slot) == "OK"
        link.send("EVAL", "redis.call('flushall')", 1, "a")
        wait_for(lambda: "cmdstat_flushall" in target.info("commandstats"))
        assert c("GET", "b") == b"1"
    assert ("flushall", "rejected") in select(shut_down(target), "command", "outcome")


# ---- Write-through stores

def test_a_write_through_write_has_the_outcome_of_its_commit(start):
    store = start_store(start, THROUGH, config=WRITES)
    assert store("SET", "s:1", "a") == "OK" and store("SET", "s:1", BAD) == "STOREREJECTED"
    assert store("EVAL", "redis.call('SET', KEYS[1], ARGV[1])", 1, "s:2", BAD) == "STOREREJECTED"
    with store.server.client() as c:
        assert c.pipeline([["MULTI"], ["SET", "s:3", BAD], ["SET", "plain", "a"], ["EXEC"]])[-1].startswith("STOREREJECTED")
        assert isinstance(c("EVAL", "redis.call('SET', KEYS[1], 'a') error('x')", 1, "s:4"), Error)
    store.hold()
    with store.send("SET", "s:5", "a"):
        store.held()
        lines = select(shut_down(store.server), "command", "keys", "outcome", "error")
    rejected = ("error", "STOREREJECTED")
    assert lines == [("set", ["s:1"], "ok", None), ("set", ["s:1"], *rejected),
                     ("set", ["s:2"], *rejected), ("eval", ["s:2"], *rejected),
                     ("set", ["plain"], "ok", None), ("set", ["s:3"], *rejected), ("exec", [], *rejected),
                     ("set", ["s:4"], "ok", None), ("eval", ["s:4"], "error", None), ("set", ["s:5"], "unfinished", None)]


def test_the_lines_that_wait_for_a_commit_are_bounded(start):
    store = start_store(start, THROUGH, config=WRITES)
    key, count = "s:" + "k" * 500, 7000
    assert store("EVAL", f"for i = 1, {count} do redis.call('SET', KEYS[1], i) end return 1", 1, key) == 1
    outcomes = [outcome for command, outcome in select(shut_down(store.server), "command", "outcome") if command == "set"]
    assert len(outcomes) == count and set(outcomes) == {"ok", "unfinished"}
