# SPDX-License-Identifier: BSD-3-Clause
"""The Redis and Valkey servers that tests run together with keel.

KEEL_PEER_SERVER names Redis 7.0. KEEL_NEWEST_PEERS names the directory that tools/newest_peers fills.
"""
import os

import pytest

import keel

_NEWEST = {"redis-8.0": "redis8-server", "redis-8.8": "redis88-server", "valkey-9.1": "valkey-server"}
NAMES = ("redis-7.0", *_NEWEST)


def is_newest(parameter):
    """Whether a test parameter names one of the newest peers, as this module or clusters.py spells it."""
    if isinstance(parameter, (list, tuple)):
        return any(map(is_newest, parameter))
    return isinstance(parameter, str) and parameter in (*_NEWEST, "redis8", "redis88", "valkey")


def binary(name):
    """The path of a peer's server. Skips the test if the peer is not installed."""
    directory = os.environ.get("KEEL_NEWEST_PEERS")
    path = keel.PEER if name == "redis-7.0" else directory and os.path.join(directory, _NEWEST[name])
    if not path or not os.access(path, os.X_OK):
        pytest.skip("%s is not installed (see tools/newest_peers and KEEL_NEWEST_PEERS)" % name)
    return path
