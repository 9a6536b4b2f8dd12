# SPDX-License-Identifier: BSD-3-Clause
"""Sentinels, and servers that they watch as `group`. `kind` is "keel" or "redis", the program that runs."""
import pytest

import keel
from group import QUICK, linked, replication
from keel import free_port, wait_for
from network import IN_NETWORK, Cable


def binary(kind):
    if kind == "redis" and not keel.PEER:
        pytest.skip("there is no redis-server to be had")
    return keel.PEER if kind == "redis" else None


def start_servers(start, kind, count=3, config=None, cables=()):
    config = dict(QUICK, **(config or {}), **(IN_NETWORK if cables else {}))
    more = [dict(surroundings=[cable]) for cable in cables] or [{}] * count
    first = start(config, binary=binary(kind), **more[0])
    address = "%s 6379" % cables[0].host if cables else "127.0.0.1 %d" % first.port
    servers = [first] + [start(dict(config, replicaof=address), binary=binary(kind), **one) for one in more[1:]]
    linked(*servers[1:])
    return servers


def start_sentinel(start, kind, address, quorum=2, config=None, **more):
    directives = {"port": free_port(), "sentinel monitor": "group %s %d %d" % (address + (quorum,)),
                  "sentinel down-after-milliseconds": "group 2000", "sentinel failover-timeout": "group 10000"}
    if not any(isinstance(one, Cable) for one in more.get("surroundings", ())):
        directives["bind"] = "127.0.0.1"
    directives.update(config or {})
    return start(binary=binary(kind), args=["--sentinel"], base=False, config=directives, **more)


def ask(sentinel, *words):
    with sentinel.client() as c:
        return c("SENTINEL", *words)


def fields(reply):
    return dict(zip([name.decode() for name in reply[::2]], [value.decode() for value in reply[1::2]]))


def address_of(server):
    cable = server.surroundings[0] if server.surroundings else None
    return (cable.host, cable.port) if cable else ("127.0.0.1", server.port)


def named_by(sentinel):
    host, port = ask(sentinel, "GET-MASTER-ADDR-BY-NAME", "group")
    return host.decode(), int(port)


def acquainted(sentinels, replicas=2):
    """Each knows all replicas and the others, and reaches them."""
    def is_ready(sentinel):
        members = ask(sentinel, "REPLICAS", "group"), ask(sentinel, "SENTINELS", "group")
        primary = fields(ask(sentinel, "MASTER", "group"))
        return ([len(some) for some in members] == [replicas, len(sentinels) - 1] and primary["flags"] == "master"
                and not any("down" in fields(one)["flags"] or "disconnected" in fields(one)["flags"]
                            for some in members for one in some))
    wait_for(lambda: all(is_ready(sentinel) for sentinel in sentinels), 30, 0.1,
             "Sentinels that know each other: %s" % [ask(s, "MASTER", "group") for s in sentinels])


def replaced(servers, sentinels, old):
    """The new primary, once all Sentinels name it and it takes writes."""
    def new():
        named = {named_by(sentinel) for sentinel in sentinels}
        found = [server for server in servers if {address_of(server)} == named and server is not old]
        return found and replication(found[0])["role"] == "master" and found[0]
    return wait_for(new, 60, 0.05, "a new primary: %s" % [named_by(sentinel) for sentinel in sentinels])
