# SPDX-License-Identifier: BSD-3-Clause
"""Unused loopback ports. A process never returns a port twice, because a server may bind to it later or restart on it."""
import random
import socket
import threading

from .checks import RowFailed

BUS_OFFSET = 10000  # from the client port of a cluster node to its bus port
MAX_TRIES = 1000

_taken: set[int] = set()
_lock = threading.Lock()


def free_port() -> int:
    with _lock:
        for _ in range(MAX_TRIES):
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", 0))
                port: int = probe.getsockname()[1]
            if port not in _taken:
                _taken.add(port)
                return port
    raise RowFailed("no free port was found")


def _is_free(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return port not in _taken


def free_cluster_ports(count: int) -> list[int]:
    """Consecutive client ports. They and their bus ports are below those that the system gives to outgoing connections."""
    with _lock:
        for _ in range(MAX_TRIES):
            first = random.randrange(10000, 22000)
            ports = list(range(first, first + count))
            needed = ports + [port + BUS_OFFSET for port in ports]
            if all(map(_is_free, needed)):
                _taken.update(needed)
                return ports
    raise RowFailed("no %d consecutive free ports were found" % count)
