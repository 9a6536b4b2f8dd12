# SPDX-License-Identifier: BSD-3-Clause
"""A cluster node that the test plays on the bus. The message format is described in cluster/message.h."""
import socket
import struct
from typing import NamedTuple

from keel import PATIENCE

PING, PONG, MEET, VOTE_REQUEST, VOTE = 0, 1, 2, 5, 6
_HEADER = struct.Struct(">4sIHHHHQQQ40s2048s40s46sH30sHHHB3s")


class Message(NamedTuple):
    kind: int
    current_epoch: int


def receive(link):
    """The next message, or None when the link is closed."""
    packet, length = b"", 8
    while len(packet) < length:
        try:
            more = link.recv(length - len(packet))
        except ConnectionResetError:
            return None
        if not more:
            return None
        packet += more
        if len(packet) == 8:
            length = int.from_bytes(packet[4:], "big")
    fields = _HEADER.unpack_from(packet)
    return Message(fields[4], fields[6])


class MockNode:
    def __init__(self, letter, primary=None):
        self.id = letter * 40
        self.primary = primary
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(30 * PATIENCE)
        self.bus_port = self.listener.getsockname()[1]
        self.links = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for link in [self.listener, *self.links]:
            link.close()

    def accept(self):
        link, _ = self.listener.accept()
        link.settimeout(30 * PATIENCE)
        self.links.append(link)
        return link

    def send(self, link, kind, current_epoch=0):
        flags = 2 if self.primary else 1
        link.sendall(_HEADER.pack(b"RCmb", _HEADER.size, 1, self.bus_port, kind, 0, current_epoch, 0, 0, self.id.encode(), b"",
                                  (self.primary or "").encode(), b"", 0, b"", 0, self.bus_port, flags, 0, b""))
