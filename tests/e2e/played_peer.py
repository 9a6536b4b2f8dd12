# SPDX-License-Identifier: BSD-3-Clause
"""Plays Redis or Valkey for commands that the real peers of the tests lack, because they have no modules."""
import io
import os
import socket

import aof
import group
from keel import hang_timeout, wait_for
from resp import encode

REPLID = b"a" * 40


def empty_snapshot(peer):
    field = b"valkey-ver" if peer == "Valkey" else b"redis-ver"
    return b"REDIS0011\xfa%c%s\x058.0.0\xff" % (len(field), field) + bytes(8)  # a checksum of 0 is not verified


def read_command(stream):
    """The next command of a socket or an AOF, or None at its end."""
    while (line := stream.readline()).startswith(b"#"):
        pass
    return [stream.read(int(stream.readline()[1:]) + 2)[:-2] for _ in range(int(line[1:]))] if line else None


def propagated(server):
    """The writes in the incremental AOF file of the server. Its replicas receive the same commands."""
    with open(aof.incremental(server), "rb") as file:
        stream = io.BytesIO(file.read())
    return [command for command in iter(lambda: read_command(stream), None) if command[0].upper() not in (b"SELECT", b"MULTI", b"EXEC")]


def load_aof(start, base, commands):
    """A server that has loaded an AOF without keel's annotations: the snapshot `base`, and then the commands."""
    server = start({"appendonly": "yes"})
    server.kill()
    server.wait_exit()
    for name in os.listdir(server.file(aof.FOLDER)):
        os.remove(server.file(os.path.join(aof.FOLDER, name)))
    files = {"appendonly.aof.1.base.rdb": base,
             "appendonly.aof.1.incr.aof": b"".join(encode(*command) for command in commands),
             "appendonly.aof.manifest": b"file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n"}
    for name, content in files.items():
        with open(server.file(os.path.join(aof.FOLDER, name)), "wb") as file:
            file.write(content)
    return aof.again(server)


class PlayedPrimary:
    """A primary for one keel replica. `peer` is "Redis", "Valkey", or "keel" for an earlier release."""

    def __init__(self, peer):
        self.peer = peer
        self.offset = 0
        self.link = None
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(hang_timeout(60))
        self.port = self.listener.getsockname()[1]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.close()
        if self.link:
            self.link.close()

    def accept(self, continues=False, snapshot=None):
        """Completes the handshake: with a snapshot (empty by default), or as a promoted replica that continues the history."""
        self.link, _ = self.listener.accept()
        self.link.settimeout(hang_timeout(60))
        with self.link.makefile("rb") as requests:
            while (request := read_command(requests))[0] != b"PSYNC":
                is_unknown = b"version" in request and self.peer == "Redis"
                accepted = b"+OK via:%s\r\n" % (b"b" * 40) if b"keel1" in request and self.peer == "keel" else b"+OK\r\n"
                self.link.sendall(b"-ERR Unrecognized REPLCONF option: version\r\n" if is_unknown else accepted)
        if continues:
            self.offset = int(request[2]) - 1
            self.link.sendall(b"+CONTINUE %s\r\n" % REPLID)
        else:
            snapshot = snapshot or empty_snapshot(self.peer)
            self.link.sendall(b"+FULLRESYNC %s 0\r\n$%d\r\n%s" % (REPLID, len(snapshot), snapshot))

    def send(self, commands, *replicas):
        """Waits until the replicas have applied the commands. A command that fails ends a link."""
        stream = b"".join(encode(*command) for command in [["SELECT", 0], *commands])
        self.link.sendall(stream)
        self.offset += len(stream)
        for replica in replicas:
            wait_for(lambda r=replica: group.position(r)[1] == str(self.offset) or not group.is_up(r), 20, what="the replica's offset")
            assert group.is_up(replica), replica.log()[-1000:]


def replicate(start, peer, commands, config=None):
    """A replica of the peer, with an AOF, and a replica of that replica. Both have applied the commands."""
    with PlayedPrimary(peer) as primary:
        replica = group.replica_of(start, primary, {"appendonly": "yes", **(config or {})})
        primary.accept()
        group.linked(replica)
        aof.rewritten(replica, 0)
        second = group.replica_of(start, replica)
        group.linked(second)
        primary.send(commands, replica, second)
    return replica, second
