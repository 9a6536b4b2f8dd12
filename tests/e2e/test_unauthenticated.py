# SPDX-License-Identifier: BSD-3-Clause
"""What a client may cost that has not authenticated: kilobytes, whatever it sends. And that AUTH lifts the limits for the
requests behind it in the same pipeline."""
import concurrent.futures
import os
import socket
import time

import pytest

import certificates
from keel import SANITIZED, Server, free_port, keel_only, tls_client, wait_for
from resp import Error, encode
from surroundings import Clock

LARGEST = b"x" * 16384  # the longest argument before authentication
MOST = 40_000_000
NOAUTH = Error("NOAUTH Authentication required.")

# What a client sends again and again, reading nothing. The server hangs up ...
FLOODS = {
    "small requests": encode("GET", "k"),
    "unknown commands": encode("nosuch", "word"),
    "inline requests": b"a\r\n",
    "bytes that mean nothing": b"\xff\x00\x01'\"\r\n",
    "HELLO with a long option": encode("HELLO", "3", LARGEST),
    "RESET": encode("RESET"),
    "a line without an end": b"x" * 1000,
    "a count without an end": b"*" + b"1" * 999,
    "a bulk of 512 MB": b"*2\r\n$3\r\nGET\r\n$536870912\r\n" + LARGEST,
    "a million arguments": b"*1000000\r\n" + b"$1\r\na\r\n" * 1000,
}
# ... unless so much input has so few replies that its own socket holds them.
ANSWERED = {
    "inline requests of many words": b"a " * 8000 + b"\r\n",
    "the largest arguments": encode("GET", *[LARGEST] * 9),
    "AUTH with long arguments": encode("AUTH", LARGEST, LARGEST),
    "HELLO with long arguments": encode("HELLO", "3", "AUTH", LARGEST, LARGEST, "SETNAME", LARGEST),
    "empty requests": b"*0\r\n",
    "empty lines": b"\r\n",
}


def resident_kb(server):
    if SANITIZED:
        return 0  # a sanitizer keeps freed memory for a while
    with open("/proc/%d/status" % server.pid) as f:
        return int(next(line for line in f if line.startswith("VmRSS:")).split()[1])


def send_until_closed(s, request, patience=30.0):
    """Sends the request over and over, and reads nothing: "closed" when the server hung up, "stuck" when it takes no
    more, "taken" when it took MOST bytes."""
    block = request * (1 + 65536 // len(request))
    s.settimeout(patience)
    sent = 0
    while sent < MOST:
        try:
            sent += s.send(block[sent % len(request):])
        except socket.timeout:
            return "stuck"
        except OSError:
            return "closed"
    return "taken"


class TlsServer(Server):
    def __init__(self, authority, **more):
        self.authority = authority
        how = certificates.directives(authority, free_port(), tls_auth_clients="no")
        super().__init__(dict(how, requirepass="secret"), **more)

    def _prepare(self, *how):
        super()._prepare(*how)
        self.tls = tls_client(self.authority)


@pytest.fixture(scope="module")
def authority():
    made = certificates.Authority()
    made.issue("server")
    yield made
    made.remove()


@pytest.fixture(scope="module", params=["tcp", "tls"])
def guarded(request):
    if request.param == "tls":
        server = TlsServer(request.getfixturevalue("authority"))
    else:
        server = Server({"requirepass": "secret"})
    with server.connect() as s:  # what all clients share is allocated from here on
        send_until_closed(s, encode("GET", "k"))
    yield server
    wrong = server.stop()
    assert not wrong, wrong


@pytest.fixture
def c(guarded):
    with guarded.client() as client:
        assert client("AUTH", "secret") == "OK"
        yield client
        client("CLIENT", "UNPAUSE")
        client("FLUSHALL")


@keel_only
@pytest.mark.parametrize("kind", [*FLOODS, *ANSWERED])
def test_an_unauthenticated_client_costs_less_than_a_megabyte(guarded, kind):
    before = resident_kb(guarded)
    with guarded.connect() as s:
        if kind in FLOODS:
            assert send_until_closed(s, FLOODS[kind]) == "closed"
        else:
            assert send_until_closed(s, ANSWERED[kind]) == "taken"
        threads = int(os.environ.get("KEEL_TEST_THREADS", 1))  # each may receive for the first time
        # All clients share one array of arguments. 64 KiB of one-letter arguments need 512 KiB of it. Its capacity may be
        # twice that, and its smaller predecessors stay resident for a second.
        shared = 2048 if kind == "inline requests of many words" else 0
        assert resident_kb(guarded) - before < (1024 + shared) * threads


@keel_only
def test_half_a_request_of_each_of_many_clients(guarded, c):
    whole = encode("GET", *[LARGEST] * 9)
    before = resident_kb(guarded)
    many = [guarded.connect() for _ in range(60)]
    for s in many:
        s.sendall(whole[:-3])
    wait_for(lambda: c("CLIENT", "LIST").count(b" qbuf=%d " % (len(whole) - 3)) == len(many))
    assert resident_kb(guarded) - before < len(many) * 500
    for s in many:
        s.sendall(whole[-3:])
        assert s.recv(100) == b"-NOAUTH Authentication required.\r\n"
        s.close()


@keel_only
def test_while_clients_are_paused(guarded, c):
    """Requests wait then. No more than 64 KiB of them are read, the rest waits in the socket; none is lost."""
    assert c("CLIENT", "PAUSE", "60000") == "OK"
    before = resident_kb(guarded)
    with guarded.connect() as s, guarded.client() as d:
        assert send_until_closed(s, encode("AUTH", "wrong"), patience=0.3) == "stuck"
        d.send_raw(encode("AUTH", "secret") + encode("SET", "k", "x" * 1000) * 200 + encode("GET", "k"))
        assert resident_kb(guarded) - before < 1024
        assert c("CLIENT", "UNPAUSE") == "OK"
        assert [d.read() for _ in range(202)] == ["OK"] * 201 + [b"x" * 1000]


@keel_only
def test_while_a_script_runs(guarded, c):
    """Others are answered in the middle of its turn (BUSY), and cost no more there."""
    c("CONFIG", "SET", "busy-reply-threshold", "10")
    c.send("EVAL", "while true do end", "0")
    with guarded.client() as d:
        assert wait_for(lambda: d("AUTH", "secret") == "OK")
        wait_for(lambda: d("PING") == Error("BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."))
        before = resident_kb(guarded)
        # On a thread of its own: Python 3.13 leaves the error in OpenSSL's per-thread queue, and `d` would then raise it.
        with guarded.connect() as s, concurrent.futures.ThreadPoolExecutor() as thread:
            assert thread.submit(send_until_closed, s, encode("GET", "k")).result() == "closed"
            assert resident_kb(guarded) - before < 1024
        assert d("SCRIPT", "KILL") == "OK"
    assert c.read().code == "ERR"


@pytest.mark.parametrize("login", [("AUTH", "secret"), ("AUTH", "default", "secret"), ("HELLO", "2", "AUTH", "default", "secret")])
def test_a_pipeline_behind_auth(guarded, login):
    """As client libraries do: all of it is sent before the first reply is read."""
    value = "v" * 500
    requests = [encode(*login), encode("SELECT", "1")]
    requests += [encode("SET", "key:%d" % i, value) for i in range(10_000)] + [encode("GET", "key:9999")]
    with guarded.client() as d:
        d.send_raw(b"".join(requests))
        first = d.read()
        assert first == "OK" or b"proto" in first
        assert [d.read() for _ in range(10_001)] == ["OK"] * 10_001
        assert d.read() == value.encode()
        assert d("FLUSHDB") == "OK"


def test_large_replies_behind_auth(guarded, c):
    c("SET", "big", b"x" * 1_000_000)
    with guarded.client() as d:
        d.send_raw(encode("AUTH", "secret") + encode("GET", "big") * 20)
        time.sleep(0.1)
        assert d.read() == "OK"
        assert [len(d.read()) for _ in range(20)] == [1_000_000] * 20


@keel_only
def test_reset_does_not_lose_what_was_asked_for_before(guarded, c):
    """Connection pools send RESET; the client is unauthenticated behind it, and has much to read from before it."""
    c("SET", "big", b"x" * 1_000_000)
    with guarded.client() as d:
        d.send_raw(encode("AUTH", "secret") + encode("GET", "big") * 20 + encode("RESET") + encode("GET", "big"))
        time.sleep(0.1)
        assert d.read() == "OK"
        assert [len(d.read()) for _ in range(20)] == [1_000_000] * 20
        assert d.read() == "RESET" and d.read() == NOAUTH
        assert d("AUTH", "secret") == "OK"


@keel_only  # the peer closes it after a kilobyte
def test_a_reader_may_ask_without_end(guarded):
    """Who takes its replies is not cut off, however many there are."""
    with guarded.client() as d:
        block = encode("GET", "k") * 1000
        for _ in range(50):
            d.send_raw(block)
            assert {d.read() for _ in range(1000)} == {NOAUTH}


@keel_only
def test_half_requests_of_very_many_clients(guarded):
    """Most of them have to go; others still get in."""
    half = encode("GET", *[LARGEST] * 9)[:-3]
    before = resident_kb(guarded)
    many = [guarded.connect() for _ in range(400)]
    for s in many:
        try:
            s.sendall(half)
        except OSError:
            pass
    with guarded.client() as c:
        assert c("AUTH", "secret") == "OK"
        wait_for(lambda: c("CLIENT", "LIST").count(b" qbuf=%d " % len(half)) == 64)
    assert resident_kb(guarded) - before < len(many) * 100
    for s in many:
        s.close()


def is_closed(s):
    s.settimeout(0.1)
    try:
        return s.recv(1) == b""
    except socket.timeout:
        return False
    except OSError:
        return True


@keel_only
def test_what_is_begun_and_never_finished_ends(start):
    """One who has sent nothing may wait as long as it likes, and so may one who has authenticated."""
    clock = Clock()
    server = start({"requirepass": "secret"}, surroundings=[clock])
    with server.connect() as half, server.client() as idle, server.client() as known:
        half.sendall(encode("AUTH", "secret")[:-3])
        assert known("AUTH", "secret") == "OK"
        known.send_raw(encode("PING")[:-3])
        wait_for(lambda: clock.jump(61) or is_closed(half), what="the end of half a request")
        known.send_raw(encode("PING")[-3:])
        assert known.read() == "PONG" and idle("PING") == NOAUTH


@keel_only
def test_a_tls_handshake_that_is_never_finished_ends(authority):
    clock = Clock()
    server = TlsServer(authority, surroundings=[clock])
    with socket.create_connection(("127.0.0.1", server.port)) as s, server.client() as idle:
        wait_for(lambda: clock.jump(61) or is_closed(s), what="the end of half a handshake")
        assert idle("PING") == NOAUTH
    assert not server.stop()
