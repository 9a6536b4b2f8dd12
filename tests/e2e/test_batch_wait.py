# SPDX-License-Identifier: BSD-3-Clause
"""`io-batch-wait-us`: requests of many busy clients wait for each other. The rule has its tests in batch_wait_test.cpp."""
import pytest

from keel import SANITIZED, keel_only, wait_for
from resp import encode
from test_many_at_once import connected

pytestmark = keel_only


@pytest.fixture
def server(start):
    return start({"io-threads": 1})


def waits_after_a_round(server, clients):
    for i, c in enumerate(clients):
        c.send_raw(encode("ECHO", i))
    assert [c.read() for c in clients] == [b"%d" % i for i in range(len(clients))]
    return int(server.info("stats")["io_batch_waits"])


@pytest.mark.skipif(SANITIZED, reason="a server that is behind its clients never waits")
def test_many_clients_wait_only_once_it_is_set(server):
    clients = connected(server, 100)
    for _ in range(30):
        assert waits_after_a_round(server, clients) == 0
    assert clients[0]("CONFIG", "SET", "io-batch-wait-us", 1000) == "OK"
    wait_for(lambda: waits_after_a_round(server, clients) > 0, 30, 0, "a wait")


def test_one_client_never_waits(server):
    with server.client() as c:
        assert c("CONFIG", "SET", "io-batch-wait-us", 1000) == "OK"
        for i in range(3000):
            assert c("INCR", "n") == i + 1
    assert server.info("stats")["io_batch_waits"] == "0"
