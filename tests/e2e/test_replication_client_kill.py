# SPDX-License-Identifier: BSD-3-Clause
"""CLIENT LIST and CLIENT KILL on a replica cover its link to the primary."""
import pytest

from group import Load, linked, primary, replica_of, syncs, together
from keel import free_port, wait_for


def clients(server, *filters):
    with server.client() as c:
        lines = c("CLIENT", "LIST", *filters).decode().splitlines()
    return [dict(field.split("=", 1) for field in line.split()) for line in lines]


@pytest.fixture
def pair(start):
    source = primary(start, {"repl-backlog-size": "64mb"})
    replica = replica_of(start, source)
    linked(replica)
    with source.client() as c:
        assert c.pipeline([("SELECT", 3), ("SET", "k", 1), ("WAIT", 1, 0)]) == ["OK", "OK", 1]
    return source, replica


def test_the_link_is_listed(pair):
    source, replica = pair
    (link,), (other_end,) = clients(replica, "TYPE", "master"), clients(source, "TYPE", "replica")
    assert (link["flags"], link["user"], link["db"]) == ("M", "(superuser)", "3")
    assert (link["addr"], link["laddr"]) == (other_end["laddr"], other_end["addr"])
    assert int(link["age"]) <= int(other_end["age"]) + 1
    assert [client["id"] for client in clients(replica)].count(link["id"]) == 1
    assert clients(source, "TYPE", "master") == []


@pytest.mark.parametrize("filters, reply", [("TYPE master", 1), ("ID {id}", 1), ("ADDR {addr}", 1), ("{addr}", "OK")])
def test_a_killed_link_resumes_with_a_partial_resync(pair, filters, reply):
    source, replica = pair
    (link,) = clients(replica, "TYPE", "master")
    with Load(source, 1) as load, replica.client() as c:
        wait_for(lambda: load.written)
        kills = [("CLIENT", "KILL", *filters.format(**link).split()), ("CLIENT", "KILL", "TYPE", "master")]
        assert c.pipeline([("MULTI",), *kills, ("EXEC",)])[-1] == [reply, 0]
        wait_for(lambda: clients(replica, "TYPE", "master"))
    together(source, replica)
    assert syncs(source) == (1, 1)


def test_other_filters_spare_the_link(pair):
    _, replica = pair
    (link,) = clients(replica, "TYPE", "master")
    with replica.client() as c:
        for filters in ("TYPE", "normal"), ("TYPE", "pubsub"), ("TYPE", "replica"), ("USER", "default"):
            assert isinstance(c("CLIENT", "KILL", *filters), int)
    assert [client["laddr"] for client in clients(replica, "TYPE", "master")] == [link["laddr"]]


def test_a_link_that_is_down_is_not_a_client(pair):
    _, replica = pair
    with replica.client() as c:
        assert c.pipeline([("REPLICAOF", "127.0.0.1", free_port()), ("CLIENT", "KILL", "TYPE", "master")]) == ["OK", 0]
    assert clients(replica, "TYPE", "master") == []
