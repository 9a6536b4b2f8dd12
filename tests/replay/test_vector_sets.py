# SPDX-License-Identifier: BSD-3-Clause
"""Vector sets move between keel and Redis by DUMP, RDB, AOF and replication, and their graphs remain usable."""
import random
import shutil
import struct

import pytest

import aof
import group
import keel
import peers
from resp import Error
from test_generated_commands import CONFIG, copy_aof, failed_commands, stop

SIZE = 400
# By key: the arguments before and after the vector and the name. Identical vectors make Redis exceed its limit of links.
SETS = {"int8": ([], []), "float": ([], ["NOQUANT", "M", 6]), "binary": ([], ["BIN", "CAS"]), "reduced": (["REDUCE", 9], ["EF", 30]),
        "identical": ([], ["M", 4])}


def require(client, commands):
    replies = client.pipeline(commands)
    assert not [reply for reply in replies if isinstance(reply, Error)]
    return replies


def write(server, seed, updates_in_place):
    """Redis does not propagate a VADD that updates an element."""
    rng = random.Random(seed)
    commands = []
    for key, (before, after) in SETS.items():
        for name in rng.choices(range(SIZE), k=SIZE):
            vector = struct.pack("<40f", *(i % (2 + name % 3) if key == "identical" else rng.gauss(0, 3) for i in range(40)))
            commands += [["VREM", key, rng.randrange(4 * SIZE) if updates_in_place else name],
                         ["VADD", key, *before, "FP32", vector, name, *after, *rng.choice([[], ["SETATTR", '{"n":%d}' % name]])],
                         ["VSETATTR", key, rng.randrange(4 * SIZE), rng.choice(["", "no JSON", '{"n":-1}'])]]
    with server.client() as c:
        require(c, commands)


def content(server):
    with server.client(resp=3) as c:
        return {key: require(c, ([command, key, name, *more] for name in range(SIZE) for command, *more in (["VEMB", "RAW"], ["VGETATTR"])))
                for key in SETS}


@pytest.fixture
def start():
    servers = []

    def start_server(name, **config):
        servers.append(keel.Server({**CONFIG, **config}, binary=None if name == "keel" else peers.binary(name)))
        return servers[-1]

    yield start_server
    stop(servers)


@pytest.mark.parametrize("source_name, target_name", [("keel", "redis-8.8"), ("redis-8.8", "keel"), ("keel", "keel")])
def test_vector_sets_move(start, tmp_path, source_name, target_name):
    source = start(source_name, appendonly="yes")
    write(source, keel.SEED, source_name == "keel")
    replica = start(target_name, replicaof="127.0.0.1 %d" % source.port)
    group.linked(replica)
    group.call(source, "BGREWRITEAOF")
    aof.rewritten(source)
    write(source, keel.SEED + 1, source_name == "keel")
    keel.wait_for(lambda: group.position(replica) == group.position(source), 30)
    assert group.syncs(source)[0] == 1
    assert group.call(replica, "REPLICAOF", "NO", "ONE") == group.call(source, "SAVE") == "OK"
    shutil.copy(source.file("dump.rdb"), tmp_path)
    restored = start(target_name)
    for key in SETS:
        assert group.call(restored, "RESTORE", key, 0, group.call(source, "DUMP", key)) == "OK"
    targets = [replica, restored, start(target_name, dir=tmp_path),
               start(target_name, dir=copy_aof(source, tmp_path / "aof"), appendonly="yes")]

    expected = content(source)
    for target in targets:
        assert failed_commands(target) == []
        assert content(target) == expected
    for server in (source, restored):
        write(server, keel.SEED + 2, True)
    assert content(restored) == content(source)
    with restored.client() as c:
        names = c("VRANGE", "float", "-", "+")
        found = c.pipeline(["VSIM", "float", "ELE", name, "COUNT", 1, "EF", 30] for name in names)
        assert sum(reply == [name] for name, reply in zip(names, found)) > 0.97 * len(names)
