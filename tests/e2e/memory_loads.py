# SPDX-License-Identifier: BSD-3-Clause
"""Loads that ask for more memory than a server has, and the checks of what `memory-limit` guarantees under them.

    run(start, "voters", ["unread_pipeline", "cursors"], megabytes=192, maxmemory="auto")

Every server has a cgroup of its own. The loads prepare their keys, a cache fills the rest of `maxmemory`, and the loads
then run at the same time. Their connections stay open until the checks are done:
  1. The kernel has killed no process.
  2. No key was evicted, unless a load writes.
  3. Every read and write of a bystander has succeeded.
  4. The primary is still the primary.

A load's own requests may fail, and its connections may be closed. All keys have one hash tag, so that they work in a cluster.
"""
import contextlib
import dataclasses
import random
import resource
import select
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Optional

import certificates
import clusters
import site_harness
from group import DISCONNECTED, QUICK, linked, replication
from keel import hang_timeout, info_of, tls_client, wait_for
from levels import PATIENT, wait_until_ready
from ports import free_port
from resp import Client, Error, encode
from surroundings import MemoryLimit

MB = 1 << 20
TAG = "{b}"  # in the first third of the slots
HOT = TAG + "hot"
VALUE = random.Random(0).randbytes(10_000)
TTL = ("EX", 100_000)  # only the cache has a TTL, so the keys that the loads read are never evicted
CONFIG = {**QUICK, "maxmemory-policy": "volatile-lru", "loglevel": "notice", "busy-reply-threshold": 600_000,
          "repl-timeout": 600, "shutdown-timeout": 0}


class Target:
    """The server under load, and the other servers of its deployment."""

    def __init__(self, start, megabytes, config):
        self.limit_bytes = megabytes * MB
        self.config = {**CONFIG, **config}
        self.servers = []
        self.cgroups = []
        self.level = ()  # of the bystander's requests
        self.tls = None
        self.tls_port = None
        self.sites = None
        self._start = start
        self._clients = []

    @property
    def server(self):
        return self.servers[0]

    def start(self, config=None, surroundings=(), **more):
        """Like the fixture, but in a new cgroup. Only on the main thread: a server ends with the thread that has started it."""
        cgroup = MemoryLimit(self.limit_bytes // MB)
        self.servers.append(self._start({**self.config, **(config or {})}, surroundings=[cgroup, *surroundings], **more))
        self.cgroups.append(cgroup)
        return self.servers[-1]

    def client(self, server=None):
        """It stays open until close_clients()."""
        timeout = hang_timeout(60)
        if self.tls and not server:
            client = Client(self.tls_port, timeout=timeout, tls=self.tls)
        else:
            client = (server or self.server).client(timeout=timeout)
        self._clients.append(client)
        return client

    def clients(self, count):
        return [self.client() for _ in range(count)]

    def close_clients(self):
        while self._clients:
            self._clients.pop().close()


# ---- Deployments

def single(target):
    target.start()


def tls_and_threads(target):
    authority = certificates.Authority()
    authority.issue("server")
    target.tls_port = free_port()
    config = certificates.directives(authority, target.tls_port, tls_auth_clients="no")
    del config["port"]  # replicas use the plain one
    target.start({**config, "io-threads": 3, "io-threads-always-active": "yes"}).at_end(authority.remove)
    target.tls = tls_client(authority)


def voters(target):
    config = {**PATIENT, "consistency-voters": 3}
    primary = target.start(config)
    for _ in range(2):
        target.start({**config, "replicaof": "127.0.0.1 %d" % primary.port})
    wait_until_ready(target.servers)
    target.level = ("CONSISTENCY", "QUORUM")


def cluster(target):
    clusters.cluster(target.start, 3, 1, config={"cluster-node-timeout": 60_000})


def sites(target):
    target.sites = site_harness.form_group(target.start, prefixes=(TAG + "shared:",))


DEPLOYMENTS = {deploy.__name__: deploy for deploy in (single, tls_and_threads, voters, cluster, sites)}
GENERAL = ("single", "tls_and_threads", "voters", "cluster")


# ---- Sending

def offer(clients, data, times=1):
    """Each client sends `data` that many times, and reads nothing. Ends early if the server stops reading for a second."""
    sent = {client.socket: 0 for client in clients}
    view = memoryview(data)
    for connection in sent:
        connection.setblocking(False)
    while sent:
        poll = select.poll()
        by_descriptor = {connection.fileno(): connection for connection in sent}
        for descriptor in by_descriptor:
            poll.register(descriptor, select.POLLOUT)
        ready = poll.poll(1000)
        if not ready:
            return
        for connection in (by_descriptor[descriptor] for descriptor, _ in ready):
            try:
                at = sent[connection] % len(data)
                sent[connection] += connection.send(view[at:at + (1 << 16)])
            except (BlockingIOError, ssl.SSLWantWriteError, ssl.SSLWantReadError):
                continue
            except OSError:
                sent[connection] = len(data) * times
            if sent[connection] == len(data) * times:
                del sent[connection]


END = b"end of the replies"


def skip_replies(client):
    """Waits for the replies to all requests so far, without parsing them. Returns the number of their bytes."""
    client.send("PING", END)
    skipped = 0
    while END not in client.buffer:
        skipped += max(len(client.buffer) - len(END), 0)
        del client.buffer[:-len(END)]
        client.at = 0
        client.fill()
    skipped += len(client.buffer)
    client.buffer.clear()
    client.at = 0
    return skipped


def run_through(client, data, times=1):
    for _ in range(times):
        client.send_raw(data)
        skip_replies(client)


def write(client, commands, batch=50):
    """Every command must succeed."""
    commands = list(commands)
    for first in range(0, len(commands), batch):
        errors = [reply for reply in client.pipeline(commands[first:first + batch]) if isinstance(reply, Error)]
        assert not errors, errors[0]


def cache_key(number):
    return "%scache:%d" % (TAG, number)


def flood(target, byte_count=None, value=VALUE, client=None):
    """Overwrites the cache, and adds to it."""
    keys = target.limit_bytes // len(value)
    count = (byte_count or target.limit_bytes) // len(value)
    write(client or target.client(), (("SET", cache_key(random.randrange(keys)), value, *TTL) for _ in range(count)))


# ---- The loads

@dataclasses.dataclass
class Load:
    run: Callable
    prepare: Optional[Callable] = None
    writes: bool = False
    deployments: tuple = GENERAL
    config: dict = dataclasses.field(default_factory=dict)
    finishes: bool = False  # if it runs alone, none of its connections may be closed


LOADS = {}


def load(**properties):
    def register(function):
        LOADS[function.__name__] = Load(function, **properties)
        return function
    return register


@load()
def unread_pipeline(target):
    offer(target.clients(40), encode("GET", HOT) * 20_000)


@load(finishes=True)
def reading_pipeline(target):
    clients = target.clients(10)
    for _ in range(20):
        for client in clients:
            client.send_raw(encode("GET", HOT) * 100)
        for client in clients:
            assert skip_replies(client) > 100 * len(VALUE)


@load()
def huge_exec(target):
    run_through(target.client(), encode("MULTI") + encode("GET", HOT) * (2 * target.limit_bytes // len(VALUE)) + encode("EXEC"))


@load()
def huge_mget(target):
    offer(target.clients(4), encode("MGET", *[HOT] * (2 * target.limit_bytes // len(VALUE))))
    offer(target.clients(40), encode("MGET", *[HOT] * 1000))


def add_large_values(target):
    value = random.randbytes(target.limit_bytes // 10)
    write(target.client(), [("HSET", TAG + "large hash", "field", value), ("SET", TAG + "large string", value)], 1)


@load(prepare=add_large_values)
def large_replies(target):
    offer(target.clients(20), encode("HGET", TAG + "large hash", "field"))
    offer(target.clients(20), encode("GET", TAG + "large string"))
    offer(target.clients(20), encode("DUMP", TAG + "large hash"))


@load(writes=True)
def large_arguments(target):
    """Their commands copy them, so they need much more than their size."""
    target.client()("SSUBSCRIBE", TAG + "large")
    key = TAG + "large argument"
    for share in 16, 8, 7, 6, 5, 4:
        for command in ("HSET", key, "field"), ("RPUSH", key), ("SET", key), ("SPUBLISH", TAG + "large"), ("ECHO",):
            with contextlib.suppress(*DISCONNECTED), target.client() as c:
                c(*command, bytes(target.limit_bytes // share))
                c("DEL", key)


@load()
def long_multi(target):
    client = target.client()
    client("MULTI")
    offer([client], encode("SET", HOT, VALUE) * 100, target.limit_bytes // MB)


@load(finishes=True)
def slow_subscribers(target):
    for number, subscriber in enumerate(target.clients(20)):
        subscriber("SSUBSCRIBE", "%s%d" % (TAG, number))
    messages = b"".join(encode("SPUBLISH", "%s%d" % (TAG, number), VALUE) for number in range(20))
    run_through(target.client(), messages, 2 * target.limit_bytes // len(messages))


@load(finishes=True)
def slow_subscribers_of_one_channel(target):
    """They share each message, so closing some of them frees nothing."""
    write(target.client(), [("CONFIG", "SET", "client-output-buffer-limit", "pubsub 0 0 0")])
    for subscriber in target.clients(200):
        subscriber.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        subscriber("SSUBSCRIBE", TAG + "all")
    run_through(target.client(), encode("SPUBLISH", TAG + "all", VALUE * 20), target.limit_bytes // (20 * len(VALUE)))


@load(finishes=True)
def slow_monitor(target):
    target.client()("MONITOR")
    requests = encode("EXISTS", TAG + "x" * 10_000) * 20
    run_through(target.client(), requests, target.limit_bytes // len(requests))


@load(finishes=True)
def tracking_of_absent_keys(target):
    client = target.client()
    client("HELLO", 3)
    client("CLIENT", "TRACKING", "ON")
    for first in range(0, 400_000, 1000):
        run_through(client, encode("EXISTS", *(b"%s%0200d" % (TAG.encode(), i) for i in range(first, first + 1000))))


@load()
def stalled_uploads(target):
    offer(target.clients(100), encode("SET", TAG + "upload", bytes(2 * MB))[:-10])


@load()
def stalled_requests(target):
    """Unlike an upload, these have no large argument."""
    offer(target.clients(200), encode("EXISTS", *[TAG + "x" * 1000] * 900)[:-10])


@load()
def input_behind_blocked_command(target):
    clients = target.clients(4)
    for client in clients:
        client.send("BLPOP", TAG + "nothing", 0)
    offer(clients, encode("GET", TAG + "x" * 1000) * 1000, target.limit_bytes // MB)


@load()
def subscriptions(target):
    client = target.client()
    for first in range(0, 500_000, 1000):
        run_through(client, encode("SUBSCRIBE", *(b"%0100d" % i for i in range(first, first + 1000))))


def long_names(first, count=1000):
    return (b"%s%0500d" % (TAG.encode(), number) for number in range(first, first + count))


@load()
def watched_keys(target):
    client = target.client()
    for first in range(0, 200_000, 1000):
        run_through(client, encode("WATCH", *long_names(first)))


@load()
def blocked_on_many_keys(target):
    for number, client in enumerate(target.clients(200)):
        offer([client], encode("BLPOP", *long_names(number * 1000), 0))


@load()
def tracking_of_prefixes(target):
    for number, client in enumerate(target.clients(100)):
        prefixes = (b"%d:%s" % (number, name * 20) for name in long_names(0, 90))
        with contextlib.suppress(*DISCONNECTED):
            client("CLIENT", "TRACKING", "ON", "BCAST", *(word for prefix in prefixes for word in ("PREFIX", prefix)))


def allow_many_descriptors(_):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 16_384), hard))


@load(prepare=allow_many_descriptors)
def connections(target):
    refused = 0
    for _ in range(min(9900, resource.getrlimit(resource.RLIMIT_NOFILE)[0] - 1000)):
        try:
            refused += target.client()("PING") != "PONG"
        except (OSError, *DISCONNECTED):
            refused += 1
        if refused == 100:
            return


@load(finishes=True)
def script_garbage(target):
    client = target.client()
    count = 2 * target.limit_bytes // 10_000
    kept = "local t, s = {}, string.rep('x', 10000) for i = 1, ARGV[1] do t[i] = s .. i end return #t"
    assert isinstance(client("EVAL_RO", kept, 0, count), Error)
    client("EVAL_RO", "local t, s = nil, string.rep('x', 10000) for i = 1, ARGV[1] do t = s .. i end", 0, count)


@load()
def many_scripts(target):
    for command, keys in (("EVAL_RO",), (0,)), (("SCRIPT", "LOAD"), ()):
        client = target.client()
        for number in range(400):
            client(*command, "return #'%0300000d'" % number, *keys)


@load(finishes=True)
def script_that_publishes(target):
    """No client can be closed between two of its messages."""
    for number, subscriber in enumerate(target.clients(20)):
        subscriber("SSUBSCRIBE", "%s%d" % (TAG, number))
    script = "for i = 1, ARGV[1] do redis.call('SPUBLISH', KEYS[1] .. i % 20, ARGV[2]) end"
    target.client()("EVAL", script, 1, TAG, target.limit_bytes // len(VALUE), VALUE)


@load(writes=True, finishes=True)
def prompt_uploads(target):
    def upload(number, client):
        write(client, [("SET", cache_key(number), bytes(2 * MB), *TTL)] * 3, 1)
    with ThreadPoolExecutor(40) as threads:
        list(threads.map(upload, range(40), target.clients(40)))


@load(writes=True, finishes=True)
def cache_flood(target):
    flood(target)


def request_sync(target):
    """Returns a connection that has become a replica's, and the size of the snapshot that follows on it."""
    replica = target.client()
    replica.send("PSYNC", "?", -1)
    while True:
        line = replica.line().lstrip(b"\n")
        assert not line.startswith(b"-"), line
        if line.startswith(b"$"):
            return replica, int(line[1:])


@load(writes=True, finishes=True)
def stalled_replica(target):
    replica, size = request_sync(target)
    for at in range(0, size, MB):
        replica.exactly(min(MB, size - at))
    flood(target)


@load(writes=True, finishes=True)
def replica_stalled_in_sync(target):
    replica = target.client()
    replica("REPLCONF", "capa", "eof")
    replica.send("PSYNC", "?", -1)
    wait_for(lambda: b"FULLRESYNC" in replica.line(), 60)
    flood(target)


@load(prepare=Target.start, writes=True, finishes=True, deployments=("single", "tls_and_threads"))
def full_resync(target):
    """The second time, the replica is full too."""
    primary = "127.0.0.1", target.server.port
    replica = target.servers[1]
    c = target.client(replica)
    for _ in range(2):
        write(c, [("REPLICAOF", "NO", "ONE")])
        wait_for(lambda: replication(replica)["role"] == "master", 60)  # it first applies the stream that it has buffered
        write(c, [("SET", "diverged", 1), ("REPLICAOF", *primary)])
        flood(target, target.limit_bytes // 2)
        linked(replica, seconds=120)


@load(writes=True, finishes=True)
def snapshots_under_writes(target):
    c = target.client()
    busy = "rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled"
    for command in ("BGSAVE", "SCHEDULE"), ("CONFIG", "SET", "appendonly", "yes"), ("BGREWRITEAOF",):
        c(*command)
        flood(target, target.limit_bytes // 2)
        wait_for(lambda: all(info_of(c, "persistence")[name] == "0" for name in busy), 120, what="the end of the snapshot")
    info = info_of(c, "persistence")
    assert (info["rdb_last_bgsave_status"], info["aof_last_bgrewrite_status"]) == ("ok", "ok")


def add_sorted_sets(target):
    for name in "ab":
        write(target.client(), (("ZADD", TAG + name, *(x for i in range(first, first + 500) for x in (i, "%s%040d" % (name, i))))
                                for first in range(0, 50_000, 500)))


def ask_all(clients, *commands):
    """The clients send at once. Returns the replies of those that were not closed."""
    replies = []
    for number, client in enumerate(clients):
        client.send(*commands[number % len(commands)])
    for client in clients:
        with contextlib.suppress(*DISCONNECTED):
            replies.append(client.read())
    return replies


@load(prepare=add_sorted_sets)
def precomputed_results(target):
    a, b = TAG + "a", TAG + "b"
    ask_all(target.clients(30), ("ZUNION", 2, a, b), ("ZDIFF", 2, a, b), ("SORT_RO", a, "ALPHA"))


DOCUMENTS = 10_000
SCHEMA = "PREFIX", 1, TAG + "doc:", "SCHEMA", "text", "TEXT", "tag", "TAG", "n", "NUMERIC", "SORTABLE"


def add_documents(target):
    c = target.client()
    if not c("EXISTS", TAG + "doc:0"):
        write(c, (("HSET", "%sdoc:%d" % (TAG, i), "text", " ".join("w%d" % (i * j % 20_011) for j in range(1, 80)),
                   "tag", "t%d" % i, "n", i) for i in range(DOCUMENTS)))


def add_index(target):
    c = target.client()
    if b"documents" not in [name if isinstance(name, bytes) else name.encode() for name in c("FT._LIST")]:
        write(c, [("FT.CREATE", "documents", *SCHEMA)])
    add_documents(target)
    wait_until_indexed(c, "documents")


def wait_until_indexed(c, index):
    def is_done():
        info = c("FT.INFO", index)
        return int({str(name, "ascii") if isinstance(name, bytes) else name: value
                    for name, value in zip(info[::2], info[1::2])}["indexing"]) == 0
    wait_for(is_done, 120, 0.1, "the end of indexing")


SORTED_ROWS = "FT.AGGREGATE", "documents", "*", "LOAD", 2, "@text", "@tag", "SORTBY", 2, "@text", "ASC", "MAX", DOCUMENTS


@load(prepare=add_index)
def forty_queries(target):
    ask_all(target.clients(40), SORTED_ROWS, ("FT.SEARCH", "documents", "*", "LIMIT", 0, DOCUMENTS))


@load(prepare=add_index, finishes=True)
def cursors(target):
    client = target.client()
    for _ in range(40):
        client(*SORTED_ROWS, "WITHCURSOR", "COUNT", 1)


@load(prepare=add_documents, writes=True, finishes=True)
def index_build(target):
    c = target.client()
    for number in range(3):
        write(c, [("FT.CREATE", "built%d" % number, *SCHEMA)])
    for number in range(3):
        wait_until_indexed(c, "built%d" % number)


@load(writes=True)
def large_documents(target):
    c = target.client()
    write(c, [("FT.CREATE", "large", "PREFIX", 1, TAG + "large:", "SCHEMA", "text", "TEXT")])
    text = " ".join("w%d" % (i % 50_000) for i in range(150_000))
    tree = "[%s]" % ",".join('{"id":%d,"tags":["a","b"]}' % i for i in range(40_000))
    for number in range(20):
        c.pipeline([("HSET", "%slarge:%d" % (TAG, number % 4), "text", "%s n%d" % (text, number)),
                    ("JSON.SET", "%stree:%d" % (TAG, number % 2), "$", tree)])
    offer(target.clients(40), encode("JSON.GET", TAG + "tree:0", "$..*") * 5)


@load(writes=True, finishes=True, deployments=("sites",))
def site_merges(target):
    """The other site rewrites a few keys during a partition. Their records then arrive all at once."""
    near, far = target.sites
    with target.sites.partitioned():
        write(target.client(far.server), (("SET", "%sshared:%d" % (TAG, i % 1000), VALUE, *TTL) for i in range(10_000)))
    assert far("SITE", "WAIT", 1, site_harness.WAIT_MS * 6) == 1


TIER = {"tier-mode": "disk", "tier-max-size": "1gb", "tier-timeout": 600_000}


@load(config=TIER, writes=True, deployments=("single", "tls_and_threads"))
def cold_reads(target):
    flood(target)
    keys = target.limit_bytes // len(VALUE)
    for client in target.clients(20):
        offer([client], b"".join(encode("MGET", *(cache_key(random.randrange(keys)) for _ in range(200))) for _ in range(10)))
    run_through(target.client(), b"".join(encode("GET", cache_key(number)) for number in range(keys)))


def replace_cache(target, command_of, bytes_each):
    """Replaces the cache by small values, deletes nine in ten of those, and fills it with large strings again."""
    c = target.client()
    names = ["%ssmall:%d" % (TAG, number) for number in range(target.limit_bytes * 3 // 4 // bytes_each)]
    write(c, (command for name in names for command in (command_of(name), ("EXPIRE", name, 200_000))), 500)
    doomed = [name for number, name in enumerate(names) if number % 10]
    write(c, (("DEL", *doomed[first:first + 100]) for first in range(0, len(doomed), 100)))
    flood(target, value=VALUE * 3, client=c)


@load(writes=True, finishes=True)
def change_of_sizes(target):
    replace_cache(target, lambda name: ("SET", name, VALUE[:900]), 1000)


@load(writes=True, finishes=True)
def change_of_types(target):
    commands = [lambda name: ("BF.RESERVE", name, 0.01, 700), lambda name: ("TS.CREATE", name, "CHUNK_SIZE", 512),
                lambda name: ("XADD", name, "*", "field", VALUE[:600]), lambda name: ("HSET", name, "field", VALUE[:800])]
    replace_cache(target, lambda name: random.choice(commands)(name), 1000)


# ---- Running them

def stat(client, name):
    return int(info_of(client, "stats")[name])


def fill_cache(target):
    """Until keys are evicted or moved to the tier. It then frees a little for the bystander's key."""
    c = target.client()
    write(c, [("SET", HOT, VALUE)])
    maxmemory = int(info_of(c, "memory")["maxmemory"]) or target.limit_bytes
    count = 0
    while count < maxmemory // len(VALUE) and stat(c, "evicted_keys") == 0:
        write(c, (("SET", cache_key(number), VALUE, *TTL) for number in range(count, count + 200)))
        count += 200
    write(c, [("DEL", *(cache_key(number) for number in range(count - 50, count)))])


class Bystander:
    """A client with small requests, which it sends until the block ends."""

    def __init__(self, target):
        self.rounds = 0
        self._level = target.level
        self._client = target.client()
        self._ends = threading.Event()
        self._thread = ThreadPoolExecutor(1)

    def __enter__(self):
        self._result = self._thread.submit(self._run)
        return self

    def __exit__(self, *_):
        self._ends.set()
        self._thread.shutdown()
        self._result.result()

    def _run(self):
        while not self._ends.wait(0.005):
            value = b"%01000d" % self.rounds
            for command, expected in (("SET", TAG + "own", value), "OK"), (("GET", TAG + "own"), value), (("GET", HOT), VALUE):
                reply = self._client(*self._level, *command)
                assert reply == expected, "the bystander's %s got %.200r" % (command[0], reply)
            self.rounds += 1

    def wait_rounds(self, count):
        wanted = self.rounds + count
        wait_for(lambda: self.rounds >= wanted or self._result.done(), 120, what="the bystander's requests")


def run_load(target, one, is_alone):
    with contextlib.suppress(*(() if one.finishes and is_alone else DISCONNECTED)):
        one.run(target)


def run_loads(target, loads):
    observer = target.client()
    evicted = stat(observer, "evicted_keys")
    with Bystander(target) as bystander, ThreadPoolExecutor(len(loads)) as threads:
        for result in [threads.submit(run_load, target, one, len(loads) == 1) for one in loads]:
            result.result()
        bystander.wait_rounds(50)  # the server is still working on what the loads have sent
    if not any(one.writes for one in loads):
        assert stat(observer, "evicted_keys") == evicted, "a read has evicted keys"
    assert info_of(observer, "replication")["role"] == "master"
    print({name: value for name, value in info_of(observer, "memory").items() if name.startswith(("mem_pool", "memory_"))})


def run(start, deployment, names, megabytes, maxmemory):
    loads = [LOADS[name] for name in names]
    target = Target(start, megabytes, {"maxmemory": maxmemory, **{k: v for one in loads for k, v in one.config.items()}})
    DEPLOYMENTS[deployment](target)
    try:
        for one in loads:
            if one.prepare:
                one.prepare(target)
        fill_cache(target)
        run_loads(target, loads)
    finally:
        target.close_clients()
        killed = [cgroup.killed() for cgroup in target.cgroups]
        assert not any(killed), "processes that the kernel has killed, by server: %s" % killed
    for server in target.servers:
        assert replication(server).get("replica_out_of_memory", "0") == "0"
    if deployment == "voters":
        wait_until_ready(target.servers)
        assert replication(target.server)["role"] == "master"
