# SPDX-License-Identifier: BSD-3-Clause
"""A lock, a stock counter and a session store for redis-py. See ../guides/consistency.md.

Pass the lock and the counter a client of a user with the level STRONG. Every command here is idempotent, so it can be
repeated after UNCERTAIN or a lost connection, by retry() or by the library.
"""
import time
from typing import Any, Callable, Optional

import redis  # type: ignore[import]
from redis import exceptions
from redis.backoff import NoBackoff  # type: ignore[import]
from redis.retry import Retry  # type: ignore[import]

TRANSIENT_TYPES = (exceptions.ConnectionError, exceptions.TimeoutError, exceptions.ReadOnlyError,
                   exceptions.TryAgainError, exceptions.ClusterError, exceptions.RedisClusterException)
TRANSIENT_CODES = ("UNCERTAIN", "UNBLOCKED", "MISCONF", "NOREPLICAS", "TRYAGAIN")


def retry(request: Callable[[], Any], seconds: float = 30) -> Any:
    """Repeats an idempotent request until it has a definite result. If this raises, the outcome is unknown."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return request()
        except (redis.RedisError, exceptions.RedisClusterException) as error:
            is_transient = isinstance(error, TRANSIENT_TYPES) or str(error).startswith(TRANSIENT_CODES)
            if not is_transient or time.monotonic() > deadline:
                raise
        time.sleep(0.1)


# ---- Lock. `owner` is a new random value for each acquisition, such as uuid.uuid4().hex.

RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end"


def acquire(strong: redis.Redis, name: str, owner: str, ttl_ms: int) -> bool:
    """The lock is valid for ttl_ms from the start of this call."""
    holder = retry(lambda: strong.set(name, owner, nx=True, get=True, px=ttl_ms))
    return holder in (None, owner)  # `owner`: an earlier, uncertain attempt took effect


def release(strong: redis.Redis, name: str, owner: str) -> None:
    retry(lambda: strong.eval(RELEASE, 1, name, owner))


# ---- Stock counter. The result of each request is stored for a day, so that a repetition changes nothing.

RESERVE = """
local result = redis.call('GET', KEYS[2])
if result then return tonumber(result) end
result = math.max(-1, (redis.call('GET', KEYS[1]) or 0) - ARGV[1])
if result >= 0 then redis.call('DECRBY', KEYS[1], ARGV[1]) end
redis.call('SET', KEYS[2], result, 'EX', 86400)
return result
"""


def reserve(strong: redis.Redis, item: str, count: int, request_id: str) -> int:
    """Returns the remaining stock, or -1 if there is not enough."""
    stock = "stock:{" + item + "}"  # the hash tag keeps both keys in one slot
    return int(retry(lambda: strong.eval(RESERVE, 2, stock, f"{stock}:{request_id}", count)))


# ---- Session. The application carries the token from one request to the next, for example in a cookie.

SAVE = """
redis.call('SET', KEYS[1], ARGV[1], 'EX', 1800)
return redis.call('CONSISTENCY', 'TOKEN')
"""


def save_session(primary: redis.Redis, key: str, data: str) -> str:
    """Returns the token."""
    return str(retry(lambda: primary.eval(SAVE, 1, key, data)))


def load_session(primary: redis.Redis, replicas: redis.Redis, key: str, token: str) -> Optional[str]:
    """Returns data that is at least as new as the token, or None if the user must start a new session."""
    read = ("CONSISTENCY", "AFTER", token, "TIMEOUT", 100, "GET", key)
    data: Optional[str]
    try:
        # A cluster client sends only the read commands that it knows to replicas.
        is_cluster = isinstance(replicas, redis.RedisCluster)
        route = {"target_nodes": replicas.get_node_from_key(key, replica=True)} if is_cluster else {}
        data = replicas.execute_command(*read, **route)
    except (redis.RedisError, exceptions.RedisClusterException):  # TRYAGAIN, or the replica is down
        try:
            data = retry(lambda: primary.execute_command(*read))
        except redis.ResponseError as error:
            if not str(error).startswith("SESSIONLOST"):
                raise
            data = None
    return data


# ---- Clients. `options` are those of the library, such as username and password.

OPTIONS = {"decode_responses": True, "socket_timeout": 3}  # longer than consistency-timeout
# Without this, recent versions retry an unreachable Sentinel or voter for seconds before they ask the next one.
DISCOVERY = {"socket_timeout": 0.5, "retry": Retry(NoBackoff(), 0)}


def connect_single(host: str, port: int, **options: Any) -> redis.Redis:
    return redis.Redis(host, port, **{**OPTIONS, **options})


def connect_sentinel(addresses: list[tuple[str, int]], group: str, replicas: bool = False,
                     **options: Any) -> redis.Redis:
    """`addresses` are those of the Sentinels, or of voters with consistency-group-name."""
    discovery = {**DISCOVERY, **options.pop("sentinel_kwargs", {})}
    sentinel = redis.Sentinel(addresses, sentinel_kwargs=discovery, **{**OPTIONS, **options})
    return sentinel.slave_for(group) if replicas else sentinel.master_for(group)


def connect_cluster(addresses: list[tuple[str, int]], replicas: bool = False, **options: Any) -> redis.RedisCluster:
    nodes = [redis.cluster.ClusterNode(host, port) for host, port in addresses]
    return redis.RedisCluster(startup_nodes=nodes, read_from_replicas=replicas, **{**OPTIONS, **options})
