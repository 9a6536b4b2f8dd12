# SPDX-License-Identifier: BSD-3-Clause
"""The HTTP side of metrics-port: settings, logins, TLS, and bad or excessive requests."""
import contextlib
import gzip
import json
import os
import select
import socket
import ssl
import subprocess
import time

import pytest

import certificates
from keel import free_port, hang_timeout, info_of, keel_only, plain_only, stopped, tls_client, wait_for
from metrics_port import api, basic, enable, get, get_ok, monitored, port_of, problems, scrape

pytestmark = keel_only
PRIVATE_PATHS = ("/", "/main.js", "/metrics", "/api/status", "/api/tables", "/unknown")
PROBE = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"


@pytest.fixture(scope="module")
def authority():
    made = certificates.Authority()
    for name in ("server", "client", "renewed"):
        made.issue(name)
    yield made
    made.remove()


def connect(server):
    return socket.create_connection(("127.0.0.1", port_of(server)), hang_timeout(15))


def exchange(server, request):
    """All that the server sends until it closes the connection."""
    with connect(server) as s:
        s.sendall(request)
        return s.makefile("rb").read()


def is_listening(port, host="127.0.0.1"):
    with socket.socket() as s:
        return s.connect_ex((host, port)) == 0


def test_the_port_is_off_by_default_and_follows_config_set(start):
    server = start()
    assert "http" not in server.thread_names()
    enable(server)
    first = port_of(server)
    assert get_ok(server, "/healthz") == "ok\n" and "http" in server.thread_names()
    with server.client() as c, socket.create_server(("127.0.0.1", free_port())) as taken:
        for port in (taken.getsockname()[1], server.port):
            assert "Cannot listen on metrics-port" in c("CONFIG", "SET", "metrics-port", port)
            assert port_of(server) == first and get_ok(server, "/healthz") == "ok\n"
        enable(server)
        assert not is_listening(first)
        assert c("CONFIG", "REWRITE") == "OK"
    server.restart()
    second = port_of(server)
    assert second != first and get_ok(server, "/healthz") == "ok\n"
    with server.client() as c:
        assert c("CONFIG", "SET", "metrics-port", 0) == "OK"
    assert not is_listening(second)
    wait_for(lambda: "http" not in server.thread_names())


def test_a_taken_port_stops_the_start(start):
    with socket.create_server(("127.0.0.1", free_port())) as taken:
        server = start({"metrics-port": taken.getsockname()[1]}, ready=False)
        assert server.wait_exit() == 1 and "Cannot listen on metrics-port" in server.stderr()


def test_the_port_follows_bind(start):
    server = start(monitored())
    assert not is_listening(port_of(server), "127.0.0.2")
    with server.client() as c:
        assert c("CONFIG", "SET", "bind", "127.0.0.1 127.0.0.2 -::1") == "OK"
        for host in ("127.0.0.1", "127.0.0.2"):
            assert get_ok(server, "/healthz", host=host) == "ok\n"
        if "::1" in info_of(c, "server")["listener0"]:
            assert scrape(server, host="::1")["redis_up"] == 1


def test_protected_mode(private_network, start):
    if subprocess.run(["sh", "-c", "ip address add 192.0.2.7/32 dev lo"], capture_output=True).returncode != 0:
        pytest.skip("an address in the namespace is not possible here: iproute2 is missing")
    server = start(monitored({"bind": "*"}))
    remote = dict(host="192.0.2.7", source="192.0.2.7")
    assert {get(server, path, **remote).status for path in PRIVATE_PATHS + ("/healthz",)} == {403}
    assert get(server, "/api/tables", {"Host": "rebound.example:9121"}).status == 403
    assert get(server, "/api/tables", {"Host": "localhost:9121"}).status == 200
    with server.client() as c:
        assert c("CONFIG", "SET", "requirepass", "secret") == "OK"
    assert get(server, "/metrics", **remote).status == 401
    assert get(server, "/metrics", dict(basic("default", "secret"), Host="db.example"), **remote).status == 200


def test_the_dashboard_checks_the_host_unless_a_password_was_given(start):
    server = start(monitored({"protected-mode": "no", "user": ["open on nopass +@all", "watch on >pw +info"]}))

    def statuses(host, login=None):
        return {get(server, path, dict(login or {}, Host=host)).status for path in ("/", "/api/status", "/api/tables")}
    for login in (None, basic("default", "any"), basic("open", "")):
        assert statuses("rebound.example:9121", login) == {403}
        assert statuses("localhost:9121", login) == statuses("192.0.2.7:9121", login) == {200}
    assert statuses("db.example", basic("watch", "pw")) == {200}
    assert {get(server, path, {"Host": "db.example"}).status for path in ("/metrics", "/healthz", "/readyz")} == {200}


def test_logins(start):
    server = start(monitored({"requirepass": "secret", "user": ["watch on >a:b +info", "app on >pw ~* +@read", "old off >pw +info"]}))
    for path in PRIVATE_PATHS:
        response = get(server, path)
        assert response.status == 401 and response.headers["WWW-Authenticate"].startswith("Basic ")
    assert [get_ok(server, path) for path in ("/healthz", "/readyz")] == ["ok\n", "ok\n"]
    logins = [("default", "secret"), ("", "secret"), ("watch", "a:b"), ("app", "pw"), ("old", "pw"), ("watch", "a"), ("<b>", "")]
    assert [get(server, "/metrics", basic(*login)).status for login in logins] == [200, 200, 200, 403, 401, 401, 401]
    for value in ("Basic", "Basic !!!!", "Basic c2VjcmV0", "Bearer secret", "Basic ====", "Basic \xff\xff\xff\xff"):
        assert get(server, "/metrics", {"Authorization": value}).status == 401
    with server.client() as c:
        assert c("AUTH", "secret") == "OK"
        stats = info_of(c, "stats")
        assert (stats["acl_access_denied_auth"], stats["acl_access_denied_cmd"]) == ("3", "1")
        assert b"<b>" in c("ACL", "LOG", 1)[0]
        assert c("ACL", "SETUSER", "watch", "-info") == "OK"
    assert get(server, "/metrics", basic("watch", "a:b")).status == 403


def test_logins_are_audited_once_for_each_connection(start):
    server = start(monitored({"audit-file": "audit.log", "user": "watch on >pw +info"}))

    def request(path, password):
        return ("GET %s HTTP/1.1\r\nAuthorization: %s\r\n\r\n" % (path, basic("watch", password)["Authorization"])).encode()
    requests = request("/healthz", "pw") + request("/", "pw") * 3 + request("/", "wrong") + b"GET / HTTP/1.0\r\n\r\n"
    assert exchange(server, requests).count(b"HTTP/1.1 200") == 5
    wait_for(lambda: server.text("audit.log").count('"http"') >= 2 and server.text("audit.log").endswith("\n"))
    logins = [line for line in map(json.loads, server.text("audit.log").splitlines()) if line.get("method") == "http"]
    assert [(line["user"], line["outcome"] == "ok") for line in logins] == [("watch", True), ("watch", False)]


def test_tables_show_only_what_the_acl_permits(start):
    users = ["watch on >pw +info", "app on >pw ~app:* +@all", "second on >pw ~* db=1 +@all"]
    server = start(monitored({"slowlog-log-slower-than": 0, "trace-slower-than": -1, "trace-key-names": "yes", "user": users}))
    hostile = b'app:"<b>\\\n\xff\xc3\xa9'
    with server.client() as c:
        c.pipeline([["CLIENT", "TRACEPARENT", f"00-{1:032}-{1:016}-01"], ["GET", "secret:key"]])

        def tables_of(user):
            c.pipeline([["SELECT", 0], ["SET", hostile, "x" * 100], ["SET", "secret:key", "secret value"],
                        ["SET", "app:" + "long" * 100 + "secret", 1], ["SELECT", 1], ["SET", "other:key", 1]])
            tables = api(server, "tables", headers=basic(user, "pw"))
            return tables if all(table["rows"] for table in tables.values()) else None
        everything = wait_for(lambda: (tables := tables_of("default")) and len(tables["hot_keys"]["rows"]) == 4 and tables)
        assert "default" in str(everything.pop("users"))
        assert set(everything) == {"slowlog", "slow_requests", "hot_keys", "big_keys", "prefixes"}
        assert all("secret:" in str(table) for table in everything.values())
        restricted = wait_for(lambda: tables_of("app"))
        assert "secret" not in str(restricted) and "long" not in str(restricted) and "other" not in str(restricted)
        for table in ("hot_keys", "big_keys"):
            assert [row["key"] for row in restricted[table]["rows"]] == ['app:"<b>\\\\x0a\\xff\xe9']
        one_database = wait_for(lambda: tables_of("second"))
        assert "app:" not in str(one_database) and one_database["prefixes"]["rows"][0]["prefix"] == "other:"
    assert all(set(table) == {"unavailable"} for table in api(server, "tables", headers=basic("watch", "pw")).values())


def test_a_disabled_command_disables_its_table(start):
    tables = api(start(monitored({"rename-command": ['slowlog ""', "memory other"]})), "tables")
    assert "unavailable" in tables["slowlog"] and "rows" in tables["prefixes"]


@plain_only  # it chooses the certificates itself
def test_tls(start, authority):
    files = {name: value for name, value in certificates.directives(authority, 0).items() if name.endswith("file")}
    server = start(monitored(dict(files, **{"tls-metrics": "yes", "tls-auth-clients": "yes"})))
    anonymous, certified = tls_client(authority), tls_client(authority, "client")
    assert get_ok(server, "/readyz", tls=anonymous) == "ok\n"
    assert {get(server, path, tls=anonymous).status for path in PRIVATE_PATHS} == {403}
    assert scrape(server, tls=certified)['keel_tls_cert_expires_in_seconds{use="server"}'] > 0
    assert "certificate_expiring" in problems(server, tls=certified)
    with contextlib.suppress(ConnectionResetError):
        assert b"HTTP" not in exchange(server, PROBE)

    def presented():
        with contextlib.suppress(OSError):
            return ssl.get_server_certificate(("127.0.0.1", port_of(server)))
    with server.client() as c, open(authority.path("renewed.crt")) as renewed:
        assert c("CONFIG", "SET", "tls-auth-clients", "no", "tls-cert-file", renewed.name, "tls-key-file",
                 authority.path("renewed.key")) == "OK"
        expected = renewed.read()
        wait_for(lambda: presented() == expected)
        assert get(server, "/metrics", tls=anonymous).status == 200
        assert c("CONFIG", "SET", "protected-mode", "no") == "OK"
        assert get(server, "/", {"Host": "db.example"}, tls=anonymous).status == 200
        assert c("CONFIG", "SET", "tls-metrics", "no") == "OK"
    assert get(server, "/metrics").status == 200


def test_one_config_set_turns_on_https(start, authority):
    server = start()
    files = [word for pair in certificates.directives(authority, 0).items() if pair[0].endswith("file") for word in pair]
    with server.client() as c:
        assert c("CONFIG", "SET", "metrics-port", free_port(), "tls-metrics", "yes", *files) == "OK"
    wait_for(lambda: answers_probe(server, tls_client(authority)))


def answers_probe(server, tls):
    with contextlib.suppress(OSError):  # a change of the TLS files closes connections once
        return get_ok(server, "/healthz", tls=tls)


def test_an_acl_refusal_is_audited(start):
    server = start(monitored({"audit-file": "audit.log", "user": "app on >pw +get"}))
    assert get(server, "/metrics", basic("app", "pw")).status == 403
    wait_for(lambda: '"command":"info","via":"http","reason":"command","outcome":"denied"' in server.text("audit.log"))


def test_tls_without_a_certificate_is_refused(start):
    server = start(monitored())
    if not server.tls:
        with server.client() as c:
            assert "TLS" in c("CONFIG", "SET", "tls-metrics", "yes")
        assert start(monitored({"tls-metrics": "yes"}), ready=False).wait_exit() == 1
    assert get_ok(server, "/healthz") == "ok\n"


@pytest.mark.parametrize("request_bytes, status", [
    (b"*1\r\n$4\r\nPING\r\n", 400),
    (b"\x00\xff\r\n\r\n", 400),
    (b"GET /metrics HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc", 400),
    (b"POST /metrics HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc", 405),
    (b"DELETE / HTTP/1.1\r\n\r\n", 405),
    (b"GET /" + b"a" * 100000 + b" HTTP/1.1\r\n\r\n", 431),
    (b"GET / HTTP/1.1\r\n" + b"A: b\r\n" * 20000 + b"\r\n", 431),
    (b"GET /../test.conf HTTP/1.0\r\n\r\n", 404),
    (b"GET /healthz?verbose HTTP/1.0\r\n\r\n", 200),
], ids=lambda value: str(value)[:30])
def test_status_of_unusual_requests(start, request_bytes, status):
    server = start(monitored())
    assert exchange(server, request_bytes).startswith(b"HTTP/1.1 %d " % status)
    assert get_ok(server, "/healthz") == "ok\n"


def test_head_and_pipelined_requests(start):
    server = start(monitored())
    replies = exchange(server, PROBE + PROBE.replace(b"GET", b"HEAD") + b"GET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n")
    assert (replies.count(b"200 OK"), replies.count(b"Content-Length: 3"), replies.count(b"ok\n")) == (3, 3, 2)
    page = get(server, "/")
    assert page.headers["Content-Type"].startswith("text/html") and "default-src 'none'" in page.headers["Content-Security-Policy"]


def test_gzip(start):
    server = start(monitored())

    def body(path, codings):
        request = f"GET {path} HTTP/1.1\r\nAccept-Encoding: {codings}\r\nConnection: close\r\n\r\n"
        head, _, content = exchange(server, request.encode()).partition(b"\r\n\r\n")
        return ("gzip", gzip.decompress(content)) if b"Content-Encoding: gzip" in head else ("plain", content)
    page = get(server, "/").text.encode()
    for codings in ("gzip", "br, GZIP ;q=0.5, deflate"):
        assert body("/", codings) == ("gzip", page)
    for codings in ("", "br", "gzip;q=0.0, br;q=1"):
        assert body("/", codings) == ("plain", page)
    coding, metrics = body("/metrics", "gzip")
    assert coding == "gzip" and metrics.count(b"\n") == get(server, "/metrics").text.count("\n")
    assert body("/api/tables", "gzip")[0] == "plain"


def test_an_absolute_url_names_the_path_and_the_host(start):
    server = start(monitored())
    for url, host, status in (("http://localhost:1/metrics?a=/b", "db.example", 200), ("HTTPS://[::1]?a", "db.example", 200),
                              ("http://db.example/", "localhost", 403), ("http://localhost:1@db.example/", "localhost", 404)):
        assert get(server, url, {"Host": host}).status == status, url


def open_sockets(server):
    """Without files, which a scrape opens for a moment."""
    with stopped(server):
        return sum(os.readlink(entry).startswith("socket:") for entry in os.scandir("/proc/%d/fd" % server.pid))


@pytest.mark.parametrize("request_bytes", [b"GET /metrics HTTP/1.1\r\nHos", b"GET /metrics HTTP/1.1\r\n\r\n" * 20],
                         ids=["slow requests", "unread responses"])
def test_a_thousand_connections_are_bounded(start, request_bytes):
    server = start(monitored({"tcp-backlog": 2048}))
    with server.client() as c, contextlib.ExitStack() as sockets:
        memory = int(info_of(c, "memory")["used_memory"])
        wait_for(lambda: info_of(c, "clients")["connected_clients"] == "1")
        before, address = open_sockets(server), ("127.0.0.1", port_of(server))
        for _ in range(1000):
            sockets.enter_context(socket.create_connection(address, hang_timeout(15))).sendall(request_bytes)
            assert c("PING") == "PONG"
        assert open_sockets(server) <= before + 64
        assert int(info_of(c, "memory")["used_memory"]) < memory + (16 << 20)
        assert info_of(c, "clients")["connected_clients"] == "1"
        with socket.create_connection(address, hang_timeout(60)) as probe:
            probe.sendall(PROBE)
            assert probe.recv(100).startswith(b"HTTP/1.1 200")
    wait_for(lambda: open_sockets(server) < before)


def test_a_long_queue_does_not_fail_healthz_while_the_event_loop_responds(start):
    server = start(monitored())
    with server.client() as c, contextlib.ExitStack() as sockets:
        probes = [sockets.enter_context(connect(server)) for _ in range(40)]
        c.send("DEBUG", "SLEEP", 0.25)
        for probe in probes:
            probe.sendall(PROBE)
        # Each iteration of the event loop takes 0.25 s, so the last request waits for longer than the timeout of 5 s.
        for probe in probes:
            while not select.select([probe], [], [], 0)[0]:
                c.send("DEBUG", "SLEEP", 0.25)
                assert c.read() == "OK"
                time.sleep(0.1)  # the next request arrives during the sleep, so that the two do not form a batch
            assert probe.recv(100).startswith(b"HTTP/1.1 200")


def test_probes_and_metrics_during_a_busy_script(start):
    server = start(monitored({"busy-reply-threshold": 10}))
    with server.client() as c, server.client() as other:
        c.send("EVAL", "while true do end", 0)
        wait_for(lambda: "script_busy" in problems(server))
        assert get_ok(server, "/healthz") == "ok\n" and scrape(server)["redis_up"] == 1
        assert "unavailable" in api(server, "tables")["prefixes"]
        assert other("SCRIPT", "KILL") == "OK"
        c.read()
    assert "script_busy" not in problems(server)


def test_healthz_fails_while_the_event_loop_is_stuck(start):
    server = start(monitored())
    with server.client() as c:
        c.send("DEBUG", "SLEEP", 600)
        wait_for(lambda: get(server, "/healthz").status == 503)
    server.expect_exit = True
    server.kill(9)
