# SPDX-License-Identifier: BSD-3-Clause
"""The rows of deployed_speed.py, and one measurement of a row on newly started servers."""
import math
import os
import random
import subprocess
import time
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Optional

from . import tls
from .checks import require
from .closed_loop import LOAD_TIMEOUT_SECONDS, run_load
from .machine import LOAD_CORE, REPLICA_CORE, on_core
from .pinned_server import PinnedServer, check_aof, rewrite_aofs, wait_for_replica
from .ports import free_port
from .resp import call, encode, expect, read_reply
from .results import Metrics

# The load waits for the replica after this many bytes, so that no peer exceeds its output buffer limit for replicas.
MAX_REPLICA_LAG_BYTES = 200_000_000

TOKEN_BUCKET = """
local capacity, per_second, cost = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local state = redis.call('HMGET', KEYS[1], 'tokens', 'updated')
local tokens = math.min(capacity, (tonumber(state[1]) or capacity) + (now - (tonumber(state[2]) or now)) * per_second / 1000)
local allowed = tokens >= cost and 1 or 0
tokens = tokens - allowed * cost
redis.call('HSET', KEYS[1], 'tokens', tokens, 'updated', now)
redis.call('PEXPIRE', KEYS[1], 60000)
return {allowed, math.floor(tokens)}
"""
UPDATE_DOCUMENT = """
local document = cjson.decode(redis.call('GET', KEYS[1]))
document.visits = document.visits + 1
document.page = ARGV[1]
redis.call('SET', KEYS[1], cjson.encode(document))
return document.visits
"""
DOCUMENT = (b'{"id":4711,"name":"Ann Example","email":"ann@example.com","visits":0,"page":"/","roles":["reader","editor"],'
            b'"settings":{"theme":"dark","language":"en","newsletter":true},"cart":['
            + b",".join(b'{"sku":"item-%04d","quantity":%d,"price":%d.95}' % (37 * i, i, 9 + i) for i in range(1, 6)) + b"]}")


@dataclass(frozen=True)
class Row:
    title: str
    command: str  # get, set or evalsha
    requests: int
    value_bytes: int = 200
    keys: int = 10_000
    clients: int = 50
    keel_settings: tuple[str, ...] = ()
    uses_tls: bool = False
    reconnects: bool = False
    is_replicated: bool = False
    script: str = ""
    script_arguments: tuple[object, ...] = ()
    document: Optional[bytes] = None  # the initial value of every key, for a script


ROWS = {
    "get_500_clients": Row("GET, 500 clients", "get", 80_000, clients=500),
    "get_no_uring": Row("GET without io_uring", "get", 80_000, keel_settings=("--io-uring", "no")),
    "get_connect": Row("GET, a connection per request", "get", 12_000, reconnects=True),
    "tls_get": Row("TLS: GET of 200 B", "get", 40_000, uses_tls=True),
    "tls_get_50k": Row("TLS: GET of 50 kB", "get", 10_000, 50_000, keys=1_000, uses_tls=True),
    "tls_handshake": Row("TLS: handshake and one GET", "get", 600, uses_tls=True, reconnects=True),
    "get_100k": Row("GET of 100 kB", "get", 20_000, 100_000, keys=500),
    "set_100k": Row("SET of 100 kB", "set", 20_000, 100_000, keys=500),
    "aof_set_200": Row("AOF and replica: SET of 200 B", "set", 60_000, is_replicated=True),
    "aof_set_10k": Row("AOF and replica: SET of 10 kB", "set", 20_000, 10_000, keys=5_000, is_replicated=True),
    "aof_set_100k": Row("AOF and replica: SET of 100 kB", "set", 4_000, 100_000, keys=500, is_replicated=True),
    "aof_set_1m": Row("AOF and replica: SET of 1 MB", "set", 400, 1_000_000, keys=50, is_replicated=True),
    "token_bucket": Row("token-bucket script", "evalsha", 40_000, script=TOKEN_BUCKET, script_arguments=(100, 10, 1)),
    "cjson": Row("cjson script", "evalsha", 25_000, script=UPDATE_DOCUMENT, script_arguments=("/cart",), document=DOCUMENT),
}


@dataclass(frozen=True)
class Contender:
    binary: str
    is_keel: bool


class Deployment:
    """The servers of one row, with their initial data."""

    def __init__(self, stack: ExitStack, row: Row, contender: Contender, generator: str, certificate: tls.Certificate) -> None:
        self.row, self.generator, self.certificate = row, generator, certificate
        settings: list[object] = [*row.keel_settings] if contender.is_keel else []
        tls_port = free_port()
        if row.uses_tls:
            settings += ["--tls-port", tls_port, *certificate.server_settings]
        if row.is_replicated:
            settings += ["--appendonly", "yes", "--repl-diskless-sync-delay", 0]
        self.primary = PinnedServer(stack, contender.binary, *settings, environment=tls.ENVIRONMENT)
        self.port = tls_port if row.uses_tls else self.primary.port
        self.servers = [self.primary]
        if row.is_replicated:
            self.servers.append(PinnedServer(stack, contender.binary, *settings, "--replicaof", "127.0.0.1", self.primary.port,
                                             core=REPLICA_CORE))
        self.wait_for_replicas()
        self.script_sha = call(self.primary.port, "SCRIPT", "LOAD", row.script) if row.script else ""
        if not row.script or row.document:
            self.fill(row.document or random.Random(0).randbytes(row.value_bytes))
        self.wait_for_replicas()
        if row.is_replicated:
            rewrite_aofs(*self.servers)

    def fill(self, value: bytes) -> None:
        with self.primary.connect() as connection, connection.makefile("rb") as replies:
            for first in range(0, self.row.keys, 100):
                batch = range(first, min(first + 100, self.row.keys))
                for index in batch:
                    connection.sendall(encode(("SET", "key:%012d" % index, value)))
                for _ in batch:
                    read_reply(replies)

    def wait_for_replicas(self) -> None:
        for replica in self.servers[1:]:
            wait_for_replica(self.primary, replica)

    def send(self, requests: int) -> None:
        row = self.row
        if row.uses_tls or row.reconnects or row.script:
            return self.run_redis_benchmark(requests)
        steps = math.ceil(requests * row.value_bytes / MAX_REPLICA_LAG_BYTES) if row.is_replicated else 1
        for step in range(steps):
            count = (requests + step) // steps
            load = run_load([self.generator, "--port", self.port, "--request", row.command, "--count", count, "--keys", row.keys,
                             "--size", row.value_bytes, "--connections", row.clients])
            require(load["successes"] == count, "%d of %d requests were completed" % (load["successes"], count))
            self.wait_for_replicas()

    def run_redis_benchmark(self, requests: int) -> None:
        row = self.row
        key = "key:__rand_int__"
        request = ["EVALSHA", self.script_sha, 1, key, *row.script_arguments] if row.script else ["GET", key]
        options = ["-h", "127.0.0.1", "-p", self.port, "-c", min(row.clients, requests), "-n", requests, "-r", row.keys, "-q",
                   "-k", int(not row.reconnects), *(self.certificate.client_options if row.uses_tls else ())]
        command = [*on_core(LOAD_CORE), "redis-benchmark", *options, *request]
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, env={**os.environ, **tls.ENVIRONMENT},
                              timeout=LOAD_TIMEOUT_SECONDS)
        require(done.returncode == 0, "redis-benchmark exited with %d: %s" % (done.returncode, done.stderr.strip()))

    def measure(self, requests: int) -> Metrics:
        info_before = [server.info() for server in self.servers]
        cpu_before = [server.cpu_seconds() for server in self.servers]
        began = time.monotonic()
        self.send(requests)
        seconds = time.monotonic() - began
        for server in self.servers:
            server.wait_for_children()
        cpu_us = [1e6 * (server.cpu_seconds() - before) / requests for server, before in zip(self.servers, cpu_before)]
        info_after = [server.info() for server in self.servers]

        def count(field: str) -> int:
            return sum(int(after[field]) - int(before[field]) for before, after in zip(info_before, info_after))
        require(count("total_error_replies") == 0, "error replies: " + call(self.primary.port, "INFO", "errorstats"))
        require(count("sync_full") == 0, "the replica needed a full resynchronization during the run")
        if self.row.command == "get":
            require(count("keyspace_hits") >= requests, "only %d of %d GETs found their key" % (count("keyspace_hits"), requests))
        if self.row.is_replicated:
            for server in self.servers:
                check_aof(server)
                expect(":%d" % self.row.keys, server.port, "DBSIZE")
        return {"cpu_us": sum(cpu_us), "primary_us": cpu_us[0], "replica_us": sum(cpu_us[1:]), "per_second": requests / seconds,
                "rewrites": count("aof_rewrites")}
