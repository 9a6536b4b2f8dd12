# SPDX-License-Identifier: BSD-3-Clause
"""`io-threads`: other threads receive, parse and send. KEEL_TEST_THREADS has the other files run with them, too."""
import itertools
import os
import threading
import time

import pytest

from keel import SANITIZED, keel_only, stopped, wait_for
from resp import Closed, Error, encode
from test_many_at_once import connected

pytestmark = keel_only


@pytest.fixture
def server(start):
    return start({"io-threads": 4, "io-threads-always-active": "no"})


def resident_kb(server):
    with open("/proc/%d/status" % server.pid) as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmRSS"))


def figures(server):
    return {name: int(server.info("stats")["io_threaded_%s_processed" % name]) for name in ("reads", "writes")}


def offloaded_in_burst(server, clients, meanwhile=lambda: None):
    before = figures(server)
    with stopped(server):
        for i, c in enumerate(clients):
            c.send("ECHO", i)
    meanwhile()
    assert [c.read() for c in clients] == [b"%d" % i for i in range(len(clients))]
    return {name: count - before[name] for name, count in figures(server).items()}


def test_single_requests_wake_no_thread(server):
    with server.client() as c:
        for i in range(50):
            assert c("INCR", "n") == i + 1
    assert figures(server) == {"reads": 0, "writes": 0}
    assert server.info("server")["io_threads_active"] == "0"


def test_many_at_once_are_theirs(server):
    clients = connected(server, 100)
    for turn in range(3):
        with stopped(server):
            for i, c in enumerate(clients):
                c.send_raw(encode("SET", "k%d" % i, "%d" % turn) + encode("GET", "k%d" % i) + encode("ECHO", "x" * i))
        for i, c in enumerate(clients):
            assert [c.read(), c.read(), c.read()] == ["OK", b"%d" % turn, b"x" * i]
    # On a loaded machine, offloading may have been suspended meanwhile.
    wait_for(lambda: min(offloaded_in_burst(server, clients).values()) >= 50, 30, what="offloaded reads and writes")


def test_offloading_is_suspended_while_the_server_is_throttled(server):
    """SIGSTOP in the middle of a burst acts like a CPU quota. The rule has its tests in offload_policy_test.cpp."""
    clients = connected(server, 200)
    delays = itertools.cycle([0.0001, 0.0003, 0.001, 0.003])

    def throttle():
        time.sleep(next(delays))
        with stopped(server):
            time.sleep(0.05)

    wait_for(lambda: offloaded_in_burst(server, clients, throttle) == {"reads": 0, "writes": 0}, 60, 0, "the suspension")
    wait_for(lambda: offloaded_in_burst(server, clients)["reads"] > 0, 30, 0.1, "offloading to resume")


def test_half_requests_and_mistakes_among_many(server):
    """A thread hands on what is no whole request; the answers are the same."""
    clients = connected(server, 60)
    with stopped(server):
        for i, c in enumerate(clients):
            if i % 3 == 0:
                c.send_raw(encode("ECHO", "first") + encode("ECHO", "second")[:-4])
            elif i % 3 == 1:
                c.send_raw(encode("ECHO", "first") + b"ECHO second\r\n")
            else:
                c.send_raw(encode("ECHO", "first") + b"*1\r\n+no length\r\n")
    for c in clients:
        assert c.read() == b"first"
    for i, c in enumerate(clients):
        if i % 3 == 0:
            c.send_raw(encode("ECHO", "second")[-4:])
        if i % 3 == 2:
            assert c.read() == Error("ERR Protocol error: expected '$', got '+'")
            with pytest.raises(Closed):
                c.read()
        else:
            assert c.read() == b"second"


@pytest.mark.parametrize("messages", [20, 40])  # short output, and long
def test_many_messages_leave_in_one_write(server, messages):
    """Each message is a piece of the output. A few pieces a turn would leave subscribers behind."""
    publisher, *subscribers = connected(server, 11)
    for c in subscribers:
        c("SUBSCRIBE", "c")
    assert publisher("CONFIG", "RESETSTAT") == "OK"
    assert publisher("EVAL", "for i = 1, ARGV[1] do redis.call('PUBLISH', 'c', ARGV[2]) end", 0, messages, "x" * 600) is None
    for c in subscribers:
        assert [c.read() for _ in range(messages)] == [[b"message", b"c", b"x" * 600]] * messages
    assert int(server.info("stats")["total_writes_processed"]) < 3 * len(subscribers)


def test_a_request_inside_of_an_unfinished_one_does_not_run(start):
    server = start({"io-threads": 4, "io-threads-always-active": "yes"})
    with server.client() as c, server.client() as other:
        three_of_four = b"*4" + encode("SET", "k", "x" * 100_000)[2:]
        c.send_raw(three_of_four)
        wait_for(lambda: b"tot-net-in=%d " % len(three_of_four) in other("CLIENT", "LIST"))
        assert c("ECHO", "hi") == Error("ERR Protocol error: expected '$', got '*'")


def test_requests_under_way_do_not_wait_for_the_cron_when_their_number_changes(start):
    server = start({"io-threads": 4, "io-threads-always-active": "no", "hz": 1})
    changer, *clients = connected(server, 30)
    numbers = [3, 4] * 15

    def all_changes_are_made():
        request = encode("CONFIG", "SET", "io-threads", numbers.pop())
        changer.send_raw(request[:5])  # the loop reads the rest itself, while threads read for the others
        assert clients[0]("PING") == "PONG"
        with stopped(server):
            changer.send_raw(request[5:])
            for c in clients:
                c.send("PING")
        assert [c.read() for c in [changer, *clients]] == ["OK"] + ["PONG"] * len(clients)
        return not numbers
    wait_for(all_changes_are_made, 10, what="thirty changes")


def test_their_number_changes_under_load(server):
    """Every request has its reply, in order, whatever the number was meanwhile."""
    wrong = []
    end = threading.Event()

    def ask(name):
        with server.client() as c:
            count = 0
            while not end.is_set():
                c.send_raw(encode("INCR", name) * 5)
                replies = [c.read() for _ in range(5)]
                if replies != list(range(count + 1, count + 6)):
                    wrong.append((name, count, replies))
                    return
                count += 5

    clients = [threading.Thread(target=ask, args=("n%d" % i,)) for i in range(20)]
    for client in clients:
        client.start()
    with server.client() as c:
        for number in [1, 2, 8, 1, 4, 3, 1, 16, 4] * 3:
            assert c("CONFIG", "SET", "io-threads", str(number)) == "OK"
            assert c("CONFIG", "GET", "io-threads") == [b"io-threads", b"%d" % number]
            threading.Event().wait(0.02)
    end.set()
    for client in clients:
        client.join()
    assert wrong == []

    def threads():
        return sum(name.startswith("io_thd_") for name in server.thread_names())
    wait_for(lambda: threads() == 3, what="four, with the main one")


def test_clients_that_end_among_many(server):
    """Killed, or gone by themselves, with requests and replies on their way: nothing of them is left."""
    descriptors = len(os.listdir("/proc/%d/fd" % server.pid))
    with server.client() as c:
        for turn in range(6):
            clients = connected(server, 80)
            with stopped(server):
                for i, client in enumerate(clients):
                    client.send_raw(encode("SET", "k%d" % i, "v" * 2000) + encode("GET", "k%d" % i) * 20)
                    if i % 2 == 0:
                        client.socket.close()
            if turn % 2 == 0:
                c("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
            for client in clients:
                client.socket.close()
        wait_for(lambda: server.info("clients")["connected_clients"] == "2")  # info() has its own
    wait_for(lambda: len(os.listdir("/proc/%d/fd" % server.pid)) <= descriptors + 6)


@pytest.mark.parametrize("wrong", ["0", "257", "many"])
def test_numbers_that_are_refused(server, wrong):
    with server.client() as c:
        assert isinstance(c("CONFIG", "SET", "io-threads", wrong), Error)


def test_a_stream_of_requests_beside_short_bursts(server):
    """Threads come and go with the load, and order stays."""
    end = threading.Event()

    def burst():
        pings = connected(server, 10)
        while not end.is_set():
            for c in pings:
                c.send("PING")
            for c in pings:
                c.read()
            end.wait(0.0002)

    other = threading.Thread(target=burst)
    other.start()
    try:
        streams = connected(server, 4)
        for n in range(0, 15000, 30):
            for i in range(30):
                for c in streams:
                    c.send("ECHO", "%d" % (n + i))
            for c in streams:
                assert [c.read() for _ in range(30)] == [b"%d" % (n + i) for i in range(30)]
    finally:
        end.set()
        other.join()


def test_large_values_in_pieces_after_a_quiet_moment(server):
    """What belongs to a value is never taken for a request."""
    writers, pings = connected(server, 3), connected(server, 12)
    value = b"".join(encode("SET", "injected", "%d" % i) for i in range(2500))
    request = encode("SET", "k", value)
    for _ in range(60):
        for c in pings:
            c.send("PING")
        assert [c.read() for c in pings] == ["PONG"] * 12
        threading.Event().wait(0.002)  # nothing is on its way
        for at in range(0, len(request), 40_000):
            for c in writers:
                c.send_raw(request[at:at + 40_000])
        assert [c.read() for c in writers] == ["OK"] * 3
    assert writers[0]("GET", "k") == value
    assert writers[0]("EXISTS", "injected") == 0


@pytest.mark.skipif(SANITIZED, reason="a sanitizer keeps freed memory")
def test_memory_of_a_burst_is_given_back(server):
    clients = connected(server, 200)
    with server.client() as c:
        c("SET", "k", "v" * 10)
    before = resident_kb(server)
    for c in clients:
        c.send("SET", "k", "v" * 31_000)
    assert [c.read() for c in clients] == ["OK"] * 200
    wait_for(lambda: resident_kb(server) < before + 2500, 10)
