# SPDX-License-Identifier: BSD-3-Clause
"""Ports for the servers that tests start, beside other tests that do the same at this moment.

A port that nobody listens on is not free yet: another test may have been given it, too, and one of both then talks to the
other's server. So a port is claimed before it is looked at, by an abstract socket with its name: two processes cannot hold
the same, the kernel drops it with the process, and it belongs to the network namespace that the port belongs to.

Always true: a port that was given out is given to nobody else until the process that asked for it has ended.
"""
import os
import random
import socket

BUS_DISTANCE = 10000  # from the client port of a cluster node to the port of its cluster bus

_claims = []
_random = random.SystemRandom()  # independent of the tests' seed, so that parallel tests try different ports


def _claim(port):
    """The claim of a port that is free; None if another test or program has it."""
    claim = socket.socket(socket.AF_UNIX)
    try:
        claim.bind("\0keel-test-port-%d" % port)
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            s.bind(("127.0.0.1", port))
    except OSError:
        claim.close()
        return None
    return claim


def _first_free(*below):
    """A port from KEEL_TEST_PORTS (first-last) that is free together with those that lie so far below it."""
    first, last = (int(x) for x in os.environ.get("KEEL_TEST_PORTS", "21100-28999").split("-"))
    for _ in range(2000):
        port = _random.randint(first, last)
        claims = [_claim(port - distance) for distance in (0, *below)]
        if all(claims):
            _claims.extend(claims)
            return port
        for claim in filter(None, claims):
            claim.close()
    raise RuntimeError("no free port between %d and %d" % (first, last))


def free_port():
    """A port nobody listens on and nobody else was given, from KEEL_TEST_PORTS (first-last); below those that the system
    gives to connections."""
    return _first_free()


def free_node_port():
    """A client port for a cluster node: the port of its bus is free, too. That one lies in KEEL_TEST_PORTS, as ports above
    could be taken by connections."""
    return _first_free(BUS_DISTANCE) - BUS_DISTANCE
