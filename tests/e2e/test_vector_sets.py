# SPDX-License-Identifier: BSD-3-Clause
"""Filtered and long vector queries, the query workers, and long insertions. test_type_conformance.py covers the rest."""
import concurrent.futures
import random
import socket
import struct
import time

import pytest

import group
from keel import keel_only, plain_only, wait_for
from levels import voter_group
from resp import Error, encode
from slicing import HOLD_US, at_once, set_delay, stat, wait_for_blocked

pytestmark = keel_only

SIZE = 5000
LONG = ["VSIM", "k", "ELE", 7, "TRUTH", "WITHSCORES", "WITHATTRIBS"]
UNDECLARED = "return redis.call(unpack(ARGV))"


def vector(number):
    """Near one of ten axes."""
    rng = random.Random(number)
    return ["FP32", struct.pack("<16f", *(rng.random() + 2 * (i == number % 10) for i in range(16)))]


def add(number, *options, key="k"):
    return ["VADD", key, *vector(number), number, "SETATTR", '{"id":%d,"axis":%d}' % (number, number % 10), *options]


@pytest.fixture(scope="module")
def payload(start_for_file):
    with start_for_file().client() as c:
        assert set(c.pipeline(add(i, "EF", 32) for i in range(SIZE))) == {1}
        return c("DUMP", "k")


@pytest.fixture
def server(start, payload):
    server = group.primary(start)
    assert group.call(server, "RESTORE", "k", 0, payload) == "OK"
    return server


def hold(c, *clients, command=LONG):
    set_delay(c, HOLD_US)
    for client in clients:
        blocked = stat(c, "blocked_clients")
        client.send(*command)
        wait_for_blocked(c, blocked + 1)


def pin(c, reader, command=LONG):
    """Also waits until the command has left the queue."""
    started = stat(c, "total_sliced_commands")
    hold(c, reader, command=command)
    wait_for(lambda: stat(c, "total_sliced_commands") > started)


def test_a_filtered_query_returns_k_results_whenever_k_match(c):
    for expression, test in [(".axis == 3", lambda i: i % 10 == 3), (".id % 3", lambda i: i % 3), (".id > 4995", lambda i: i > 4995),
                             (".axis != 1 and .id % 500 == 2", lambda i: i % 500 == 2), (".none", lambda i: False)]:
        hits = total = 0
        for query in range(SIZE, SIZE + 10):
            expected = [name for name in c("VSIM", "k", *vector(query), "COUNT", SIZE) if test(int(name))][:10]
            found = c("VSIM", "k", *vector(query), "FILTER", expression)
            assert len(found) == len(expected) and all(test(int(name)) for name in found)
            hits, total = hits + len(set(found) & set(expected)), total + len(expected)
        assert hits >= 0.97 * total, expression
    assert c("VSIM", "k", "ELE", 0, "FILTER", ".axis == 3", "FILTER-EF", 1) == []


@pytest.mark.parametrize("resp", [2, 3])
def test_long_replies_equal_those_of_a_transaction(server, c, resp):
    set_delay(c, 1)
    with server.client(resp=resp) as client:
        for command in (LONG, LONG + ["NOTHREAD", "COUNT", SIZE], ["VRANGE", "k", "(1", "+"], ["VRANDMEMBER", "k", SIZE]):
            assert client(*command) == at_once(client, *command)
        assert stat(c, "total_sliced_commands") == 4 and stat(c, "total_worker_queries") == 1
        assert [len(set(client("VRANDMEMBER", "k", count))) for count in (2000, 4500)] == [2000, 4500]


@pytest.mark.parametrize("setting", [("search-workers", 0), ("vset-force-single-threaded-execution", "yes")])
def test_queries_without_workers(server, c, setting):
    assert c("CONFIG", "SET", *setting, "slice-delay", 1) == "OK"
    assert c(*LONG) == at_once(c, *LONG)
    assert stat(c, "total_sliced_commands") == 1 and "search_worker" not in server.thread_names()


def test_workers_are_bounded(server, c):
    assert c("CONFIG", "SET", "search-workers", 2) == "OK"
    readers = [server.client() for _ in range(4)]
    hold(c, *readers)
    assert stat(c, "total_worker_queries") == 2
    set_delay(c, 0)
    assert [reader.read() for reader in readers] == [at_once(c, *LONG)] * 4
    assert list(server.thread_names()).count("search_worker") == 2


def test_a_writer_waits_for_running_queries_but_not_for_later_ones(server, c):
    before = c(*LONG)
    with server.client() as early, server.client() as writer, server.client() as late:
        hold(c, early)
        hold(c, writer, command=["VREM", "k", before[3]])
        hold(c, late)
        set_delay(c, 0)
        assert early.read() == before and writer.read() == 1
        assert late.read() == c(*LONG) != before


@pytest.mark.parametrize("write", [["FLUSHALL"], ["DEBUG", "RELOAD"],
                                   ["CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1]], ids=lambda write: write[0])
def test_a_query_sees_its_start_if_its_set_is_removed(server, c, write):
    before = c(*LONG)
    with server.client() as reader:
        pin(c, reader)
        assert c(*write) == "OK"
        set_delay(c, 0)
        assert reader.read() == before


def test_a_write_that_cannot_wait_restarts_a_query_twice(server, c):
    nearest = at_once(c, "VSIM", "k", "ELE", 7, "TRUTH", "COUNT", 12)
    with server.client() as reader:
        hold(c, reader, command=LONG[:5])
        for attempt in (1, 2, 3):
            wait_for(lambda: stat(c, "total_worker_queries") >= attempt)
            assert c("EVAL", UNDECLARED, 0, "VREM", "k", nearest[attempt]) == 1
        assert reader.read() == nearest[:1] + nearest[3:]


@pytest.mark.parametrize("writer", ["client", "stream"])
def test_a_backlog_of_writes_gets_time_in_proportion_to_its_wait(start, server, c, writer):
    """The second query is held, so writes that did not fit into the pause before it would never run."""
    node = server if writer == "client" else group.replica_of(start, server)
    with node.client() as admin, node.client() as first, node.client() as second:
        wait_for(lambda: admin("VCARD", "k") == SIZE, 30)
        started = time.monotonic()
        c.pipeline(add(i, "EF", 1000) for i in range(SIZE, SIZE + 150))
        needed = time.monotonic() - started
        wait_for(lambda: admin("VCARD", "k") == SIZE + 150, 30)
        first_id = first("CLIENT", "ID")
        pin(admin, first)
        c.send_raw(b"".join(encode(*add(i, "EF", 1000)) for i in range(SIZE + 150, SIZE + 300)))
        time.sleep(1 + 4 * needed)
        hold(admin, second)
        assert admin("CLIENT", "KILL", "ID", first_id) == 1
        wait_for(lambda: admin("VCARD", "k") == SIZE + 300, 30)


@plain_only
def test_a_voter_ends_queries_that_delay_it_and_saves_after_its_queue(start, payload):
    primary, voter, _ = voter_group(start)
    with primary.client() as c, voter.client() as admin, voter.client() as reader:
        assert c("RESTORE", "k", 0, payload) == "OK"
        group.together(primary, voter)
        for name, options in enumerate([[], ["NOTHREAD"]]):
            pin(admin, reader, LONG + options)
            assert c("VSETATTR", "k", name, "{}") == 1
            wait_for(lambda: admin("VGETATTR", "k", name) == b"{}", 30)
            set_delay(admin, 0)
            assert reader.read().code == "TRYAGAIN"
        pin(admin, reader, ["VRANGE", "k", "-", "+"])
        received = stat(admin, "slave_read_repl_offset")
        c.pipeline(add(SIZE + i, "EF", 16) for i in range(300))
        wait_for(lambda: stat(admin, "slave_read_repl_offset") > received + 40_000, 30)
        saves = stat(admin, "rdb_saves")
        assert admin("CONFIG", "SET", "save", "1 1") == "OK"
        time.sleep(2.2)
        assert admin("VCARD", "k") == SIZE
        set_delay(admin, 0)
        wait_for(lambda: stat(admin, "rdb_saves") > saves, 30)


def test_a_query_ends_with_its_client_and_with_the_server(server, c):
    with server.client() as reader:
        pin(c, reader)
    assert c("VREM", "k", 1) == 1
    assert stat(c, "total_sliced_commands_cancelled") == 1
    with server.client() as reader:
        pin(c, reader)
        server.restart()


def test_the_time_limit(c):
    assert c("CONFIG", "SET", "search-time-limit-ms", 1) == "OK"
    slow = LONG + ["FILTER", " + ".join([".id ** 0.3"] * 5000)]
    assert c(*slow) == c(*slow, "NOTHREAD") == at_once(c, *slow) == Error("ERR the query exceeded search-time-limit-ms")
    assert c("VREM", "k", 1) == 1


def test_a_long_insertion_is_repeated_if_the_set_changes(server, c):
    nearest = c("VSIM", "k", *vector(SIZE))
    with server.client() as writer:
        hold(c, writer, command=add(SIZE, "EF", 4000))
        assert c("VISMEMBER", "k", SIZE) == 0
        assert [c("EVAL", UNDECLARED, 0, "VREM", "k", name) for name in nearest] == [1] * 10
        set_delay(c, 0)
        assert writer.read() == 1
    assert c("VSIM", "k", *vector(SIZE), "COUNT", 2)[1] in c("VLINKS", "k", SIZE)[-1]


def test_queries_and_writes_all_progress_on_a_primary_and_its_replica(start, server, c):
    replica = group.replica_of(start, server)
    group.linked(replica)
    has_ended = False

    def query(node):
        with node.client() as client:
            while not has_ended:
                assert len(client(*LONG, "FILTER", " + ".join([".id ** 0.3"] * 5))) == 30

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        readers = [pool.submit(query, node) for node in (server, replica) * 3]
        try:
            for i in range(10, 25):
                assert c.pipeline([add(SIZE + i, "EF", 4000), ["VADD", "k", *vector(i + 99), i], ["VREM", "k", i + 99]]) == [1, 0, 1]
            group.together(server, replica)
        finally:
            has_ended = True
        for reader in readers:
            reader.result()
    assert stat(c, "total_worker_queries") > 0


@plain_only
def test_a_pipeline_of_insertions_yields_and_survives_its_client(server, c):
    cycles = stat(c, "eventloop_cycles")
    with server.connect() as writer:
        writer.sendall(b"".join(encode(*add(SIZE + i, "EF", 1000)) for i in range(100)))
        writer.shutdown(socket.SHUT_WR)
        writer.recv(1)  # unread replies make the close a reset
    polls = []
    wait_for(lambda: polls.append(1) or c("VCARD", "k") == SIZE + 100, 30, 0.2)
    assert stat(c, "eventloop_cycles") - cycles - len(polls) > 10
