# SPDX-License-Identifier: BSD-3-Clause
"""A consumer of a change feed for redis-py, on one server or in a cluster. See ../guides/change-feed.md.

    python3 change_feed.py HOST PORT NAMESPACE GROUP

Run one consumer for each group, so that the changes of a key are handled in order. A change is acknowledged after its
handler has returned. It can come again after a crash, a failover or a slot migration, so handlers must be idempotent.

Pass `username`, `password`, `ssl` and the namespace's `db` to connect(). To follow failovers outside a cluster, give
poll() the client of `Sentinel.master_for()` instead.
"""
import logging
import random
import sys
import time
from typing import Any, Callable, NamedTuple, Optional, Union

import redis  # type: ignore[import]
from redis import exceptions

CONSUMER = "main"  # the same after a restart, which then gets the entries that it had not acknowledged
BATCH = 100
REMOVALS = ("del", "expired", "evicted", "rename_from", "move_from")
# It depends on the version of redis-py whether an error has a class, or keeps its code in the text.
TRANSIENT_TYPES = (exceptions.ConnectionError, exceptions.TimeoutError, exceptions.ReadOnlyError,
                   exceptions.AskError, exceptions.TryAgainError, exceptions.ClusterError)  # AskError includes MOVED
TRANSIENT_CODES = ("UNCERTAIN", "UNBLOCKED", "MISCONF", "NOREPLICAS", "TRYAGAIN", "MOVED", "CLUSTERDOWN", "MASTERDOWN",
                   "BUSY ")


class Change(NamedTuple):
    event: str
    key: bytes
    # The whole value after the command, or the last one for `expired`. None: read the key, unless it was removed.
    value: Union[bytes, dict[bytes, bytes], None]

    @property
    def is_removal(self) -> bool:
        return self.event in REMOVALS


Handler = Callable[[Change], None]


def parse(entry: dict[bytes, bytes]) -> Change:
    fields = {name[1:]: value for name, value in entry.items() if name.startswith(b".")}
    return Change(entry[b"event"].decode(), entry[b"key"], fields or entry.get(b"value"))


def create_group(node: redis.Redis, stream: bytes, group: str) -> None:
    try:
        node.xgroup_create(stream, group, id="0", mkstream=True)
    except redis.ResponseError as error:
        if not str(error).startswith("BUSYGROUP"):  # an event has just created it
            raise


def read(node: redis.Redis, stream: bytes, group: str, block_ms: Optional[int]) -> list[Any]:
    """The entries that are still pending, or else new ones."""
    try:
        for start in ("0", ">"):
            streams = node.xreadgroup(group, CONSUMER, {stream: start}, count=BATCH, block=block_ms)
            if streams and streams[0][1]:
                return list(streams[0][1])
    except redis.ResponseError as error:
        if not str(error).startswith("NOGROUP"):
            raise
        create_group(node, stream, group)
    return []


def consume(node: redis.Redis, stream: bytes, group: str, handle: Handler, block_ms: Optional[int] = None) -> int:
    """Handles one batch of one stream, and returns its size. On one server, call this in a loop with `block_ms`."""
    entries = read(node, stream, group, block_ms)
    for _, entry in entries:
        if entry:  # otherwise it was trimmed while it was pending
            handle(parse(entry))
    if entries:
        # ACKED deletes an entry once every group has acknowledged it.
        node.execute_command("XACKDEL", stream, group, "ACKED", "IDS", len(entries), *(id_ for id_, _ in entries))
    return len(entries)


def skip_if_transient(step: Callable[..., Any], *arguments: Any) -> Any:
    """Returns None after an error that a later round recovers from. Pending entries move with their slot."""
    try:
        return step(*arguments)
    except redis.RedisError as error:
        if isinstance(error, TRANSIENT_TYPES) or str(error).startswith(TRANSIENT_CODES):
            logging.warning("Trying again after %r", error)
            return None
        raise


class Cluster:
    """Finds the primaries. RedisCluster is not used, because in redis-py 4.3 it keeps the roles from before a failover."""

    def __init__(self, host: str, port: int, options: dict[str, Any]) -> None:
        self.options = options
        self.nodes = {(host, port): redis.Redis(host, port, **options)}
        self.primaries()  # learns the other nodes while this one is up

    def primaries(self) -> list[redis.Redis]:
        # In random order, since a node that is cut off has an old map.
        for (asked_host, _), node in random.sample(list(self.nodes.items()), len(self.nodes)):
            ranges = skip_if_transient(node.execute_command, "CLUSTER", "SLOTS")
            if not ranges:
                continue
            shards = [[(host.decode() if host else asked_host, port) for host, port, *_ in one[2:]] for one in ranges]
            self.nodes = {address: self.nodes.get(address) or redis.Redis(*address, **self.options)
                          for address in set().union(*shards)}
            return [self.nodes[address] for address in {shard[0] for shard in shards}]
        return []


Client = Union[redis.Redis, Cluster]  # without decode_responses


def poll(client: Client, namespace: str, group: str, handle: Handler) -> int:
    """Handles one batch of up to 100 streams on each primary, and returns the number of changes."""
    handled = 0
    for node in client.primaries() if isinstance(client, Cluster) else [client]:
        for stream in skip_if_transient(node.execute_command, "NAMESPACE", "FEEDS", namespace, group) or []:
            handled += skip_if_transient(consume, node, stream, group, handle) or 0
    return handled


def connect(host: str, port: int, **options: Any) -> Client:
    single = redis.Redis(host, port, **options)
    if not single.info("cluster")["cluster_enabled"]:
        return single
    single.connection_pool.disconnect()
    return Cluster(host, port, options)


def main(host: str, port: str, namespace: str, group: str) -> None:
    client = connect(host, int(port), socket_timeout=5)
    while True:
        if poll(client, namespace, group, lambda change: print(change, flush=True)) == 0:
            time.sleep(0.1)


if __name__ == "__main__":
    main(*sys.argv[1:])
