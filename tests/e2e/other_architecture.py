# SPDX-License-Identifier: BSD-3-Clause
"""Servers of two architectures exchange every data type, in both directions.

tests/packaging/aarch64 runs this file, with the second program in KEEL_OTHER_SERVER.
"""
import os

import pytest

import aof
import encryption
import group
import indexes
import keel
import test_verify
from value_types import create_all, execute, read_all, write_all

# Bytes above 127 and a long key reach the code that depends on the sign of char, and the vectorized hashes.
KEY = "größe".encode() * 20
WRITES = [["SET", KEY, bytes(range(256))], ["PFADD", "hll", KEY, *range(5000)], ["BF.ADD", "bloom", KEY], ["CF.ADD", "cuckoo", KEY],
          ["GEOADD", "geo", 13.361389, 38.115556, KEY], ["INCRBYFLOAT", "float", "0.1"], ["HINCRBYFLOAT", "floats", KEY, "1234.1"]]
READS = [["GET", KEY], ["PFCOUNT", "hll"], ["BF.EXISTS", "bloom", KEY], ["CF.EXISTS", "cuckoo", KEY], ["ZSCORE", "geo", KEY],
         ["DEBUG", "DIGEST"], "FT.SEARCH i car SORTBY n NOCONTENT",
         ["FT.SEARCH", "vectors", "*=>[KNN 3 @v $v EF_RUNTIME 200 AS d]", "PARAMS", 2, "v", indexes.vector(7), "SORTBY", "d",
          "NOCONTENT", "DIALECT", 2]]


@pytest.fixture(params=[1, -1], ids=["to", "from"])
def programs(request):
    """The writer and the reader."""
    return [keel.BINARY, os.environ["KEEL_OTHER_SERVER"]][::request.param]


def fill(server):
    with server.client() as c:
        create_all(c)
        indexes.run(c, indexes.CREATE, indexes.CREATE_VECTORS, *indexes.documents(100), *WRITES)


def contents(server):
    with server.client() as c:
        indexes.wait_until_indexed(c)
        return read_all(c), indexes.run(c, *READS)


@pytest.mark.parametrize("keys", [(), (encryption.A,)], ids=["plain", "encrypted"])
@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_files(start, tmp_path, programs, appendonly, keys):
    server = start({"appendonly": appendonly, "encryption-key-file": '"%s"' % encryption.key_file(tmp_path, *keys)}, binary=programs[0])
    fill(server)
    with server.client() as c:
        write_all(c)
        if appendonly == "no":
            execute(c, "SAVE")
    written = contents(server)
    server.binary = programs[1]
    assert contents(aof.crash(server)) == written


def test_replication(start, programs):
    primary = group.primary(start, binary=programs[0])
    fill(primary)
    replica = group.replica_of(start, primary, binary=programs[1])
    group.linked(replica)
    with primary.client() as c:
        write_all(c)
        indexes.run(c, *WRITES)
    written = contents(primary)  # PFCOUNT is a write: it caches its result
    group.together(primary, replica)
    assert contents(replica) == written
    assert test_verify.verdicts(test_verify.check(primary)) == ["equal"]
