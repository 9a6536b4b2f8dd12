# SPDX-License-Identifier: BSD-3-Clause
"""The --site option: keel is the only site of a group that shares all keys of database 0.

keel runs each step first. The peer does not get the commands that keel has refused with NOMERGE, so a refusal that has
changed something appears as a difference.
"""
from resp import Error
from servers import Process

# Their commands run outside transactions and scripts, where each can be left out.
SITE_FAMILIES = ["expiry", "hashes", "keys", "sets", "strings", "zsets"]
OPTIONS = ["--site-name", "eu", "--site-local-conditions", "yes", "--appendonly", "yes", "--appendfsync", "no"]


class _Connection:
    """`refusals` maps a batch of commands to {position: error}."""

    def __init__(self, client, refusals):
        self.client, self.refusals, self.close = client, refusals, client.close

    def __call__(self, *arguments):
        return self.pipeline([arguments])[0]


class _SiteConnection(_Connection):
    def pipeline(self, commands):
        batch = tuple(map(tuple, commands))
        if batch == ((b"FLUSHALL",),):  # an epoch begins
            _, flushed, created = self.client.pipeline([["SITE", "LEAVE"], ["FLUSHALL"], ["SITE", "CREATE", ""]])
            assert created == "OK", created
            return [flushed]
        replies = self.client.pipeline(batch)
        if refused := {i: reply for i, reply in enumerate(replies) if isinstance(reply, Error) and reply.code == "NOMERGE"}:
            self.refusals[batch] = refused
        return replies


class _PeerConnection(_Connection):
    def pipeline(self, commands):
        batch = tuple(map(tuple, commands))
        refused = self.refusals.pop(batch, {})
        replies = iter(self.client.pipeline(command for i, command in enumerate(batch) if i not in refused))
        return [refused[i] if i in refused else next(replies) for i in range(len(batch))]


class _WrappedProcess(Process):
    def __init__(self, binary, options, connection, refusals):
        super().__init__(binary, options)
        self._connection, self._refusals = connection, refusals

    def client(self, resp):
        return self._connection(super().client(resp), self._refusals)


def site_and_peer(server, peer):
    refusals = {}
    return [_WrappedProcess(server, OPTIONS, _SiteConnection, refusals), _WrappedProcess(peer, [], _PeerConnection, refusals)]
