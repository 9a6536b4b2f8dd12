# SPDX-License-Identifier: BSD-3-Clause
"""The deployment of the tutorial for a long time: three voters with one file, each in a cgroup, and a noisy tenant.

It begins with a migration from Redis. Each period has a calm half, which is measured, and then a failover. The first server
is never restarted, because that would hide a leak. KEEL_SOAK_MINUTES sets the duration.
"""
import collections
import contextlib
import itertools
import os
import random
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest
import redis

import keel
from chaos_harness.soak.trend import ALLOWANCES, LATENCY_ALLOWANCES, MEDIAN, MIN_JUDGED_PERIODS, growth, quantile
from resp import Closed, encode
from surroundings import MemoryLimit

PERIOD_SECONDS = 60
LIMIT_MB = 256
ORDERS = 20_000
PAGES = 40_000  # of 20 KB, so three times the limit
CONFIG = """bind 127.0.0.1
appendonly yes
appendfsync always
maxmemory auto
consistency-peers {peers}
namespace cache cache: policy allkeys-lru
namespace orders order: consistency strong flush no
user noisy on >secret ~cache:noisy:* +@all -@admin -flushdb -flushall
"""
FAILOVER_ERRORS = re.compile(r"UNCERTAIN|NOREPLICAS|read only|READONLY|UNBLOCKED|TRYAGAIN|MASTERDOWN|LOADING")


def page(number):
    return random.Random(number).randbytes(20_000)


class Application(threading.Thread):
    """It knows only the three primary ports, as if one name led to them. A failed operation is repeated."""

    def __init__(self, ports, seconds_between):
        super().__init__(daemon=True)
        self.ports, self.seconds_between = itertools.cycle(ports), seconds_between
        self.rng = random.Random(f"{keel.SEED}/{type(self).__name__}")
        self.lock = threading.Lock()  # held during an operation
        self.latencies, self.errors, self.failure, self.count, self.is_stopped = [], [], None, 0, False

    def run(self):
        client = redis.Redis(port=next(self.ports), socket_timeout=30)
        try:
            while not self.is_stopped:
                time.sleep(self.seconds_between)
                with self.lock:
                    client = self.repeat(client)
        except Exception as failure:
            self.failure = failure

    def repeat(self, client):
        while not self.is_stopped:
            began = time.monotonic()
            try:
                self.operate(client)
            except (redis.ConnectionError, redis.TimeoutError, redis.ResponseError) as error:
                assert not isinstance(error, redis.ResponseError) or FAILOVER_ERRORS.search(str(error)), error
                self.errors.append(error)
                client.close()
                client = redis.Redis(port=next(self.ports), socket_timeout=30)
                time.sleep(0.1)
                continue
            self.latencies.append(1000 * (time.monotonic() - began))
            self.count += 1
            break
        return client


class Orders(Application):
    def __init__(self, ports):
        super().__init__(ports, 0.02)
        self.expected = {f"order:{i}": b"from redis" for i in range(ORDERS)}

    def operate(self, client):
        key, other = f"order:{self.count % ORDERS}", f"order:{(self.count + self.rng.randrange(1, ORDERS)) % ORDERS}"
        client.set(key, self.count)
        self.expected[key] = b"%d" % self.count
        assert client.get(other) == self.expected[other], other


class Cache(Application):
    def operate(self, client):
        number = self.rng.randrange(PAGES)
        if (found := client.get(f"cache:{number}")) is None:
            client.set(f"cache:{number}", page(number), ex=self.rng.choice([30, 86_400]))
        assert found in (None, page(number)), number


def make_noise(server, rng):
    """Twenty connections that ask for 40 MB each, and read none of it. The server may pause or close them."""
    requests = [encode("GET", "cache:noisy:large") * 80, encode("KEYS", "*") * 100,
                encode("EVAL", "for i = 1, 100000 do end return redis.call('GET', KEYS[1])", 1, "cache:noisy:large") * 80]
    with contextlib.ExitStack() as stack, contextlib.suppress(Closed, OSError):
        clients = [stack.enter_context(server.client()) for _ in range(20)]
        for client in clients:
            client("AUTH", "noisy", "secret")
        clients[0]("SET", "cache:noisy:large", rng.randbytes(500_000))
        for client in clients:
            client.send_raw(rng.choice(requests))
        time.sleep(2)


def print_end_of_log(server):
    """pytest shows it after a failure."""
    print(f"---- log of port {server.port}", *server.log().splitlines()[-60:], sep="\n")


class Deployment:
    def __init__(self, stack):
        self.ports, self.primary_ports = ([keel.free_port() for _ in range(3)] for _ in range(2))
        self.cgroups = [MemoryLimit(LIMIT_MB) for _ in self.ports]
        text = CONFIG.format(peers=" ".join(f"127.0.0.1:{port}" for port in self.ports))
        self.servers = []
        for port, primary_port, cgroup in zip(self.ports, self.primary_ports, self.cgroups):
            server = keel.Server(text=text, args=["--port", port, "--primary-port", primary_port], ready=False, surroundings=[cgroup])
            server.port = port
            stack.callback(server.stop)
            stack.callback(print_end_of_log, server)
            self.servers.append(server)

    def settle(self):
        """Returns the primary."""
        def primary():
            with contextlib.suppress(Closed, OSError):
                infos = {server: server.info("replication") for server in self.servers}
                primaries = [server for server, info in infos.items() if info["role"] == "master"]
                return len(primaries) == 1 and all(info["consistency_state"] == "ready" for info in infos.values()) and primaries[0]
        return keel.wait_for(primary, 120, what="three voters that are ready")

    def fail_over(self):
        primary = self.settle()
        if primary is self.servers[0]:
            with primary.client() as c:
                assert c("FAILOVER") == "OK"
            keel.wait_for(lambda: self.settle() is not primary, 60)
            return
        primary.kill(signal.SIGKILL)
        primary.wait_exit()
        time.sleep(5)
        primary.start(ready=False)
        if (successor := self.settle()) is not self.servers[0]:
            with successor.client() as c:
                assert c("FAILOVER", "TO", "127.0.0.1", self.ports[0]) == "OK"
            keel.wait_for(lambda: self.settle() is self.servers[0], 60)

    def migrate(self, data):
        source = keel.Server(binary=keel.PEER)
        try:
            with source.client() as c:
                assert set(c.pipeline(["SET", key, value] for key, value in data.items())) == {"OK"}
            tool, addresses = Path(keel.BINARY).parent / "tools/keel-migrate", [f"127.0.0.1:{one.port}" for one in (source, self.settle())]
            with subprocess.Popen([tool, "sync", *addresses]) as sync:
                keel.wait_for(lambda: subprocess.call([tool, "verify", *addresses]) == 0, 120, what="an equal copy")
                status = subprocess.call([tool, "switch", *addresses])
                sync.terminate()
            assert status == 0
        finally:
            source.stop()


def usage(server):
    status = Path(f"/proc/{server.pid}/status").read_text()
    return {"RSS MB": int(re.search(r"RssAnon:\s*(\d+)", status)[1]) / 1024, "threads": int(re.search(r"Threads:\s*(\d+)", status)[1]),
            "descriptors": len(os.listdir(f"/proc/{server.pid}/fd"))}


def check_orders(deployment, orders):
    with orders.lock, deployment.settle().client() as c:
        assert c("MGET", *orders.expected) == list(orders.expected.values())
        for server in deployment.servers:
            with server.client() as voter:
                keel.wait_for(lambda: voter("CONSISTENCY", "EVENTUAL", "MGET", *orders.expected) == list(orders.expected.values()))


def test_tutorial():
    if not keel.PEER:
        pytest.skip("needs redis-server")
    periods = round(60 * float(os.environ.get("KEEL_SOAK_MINUTES", 60)) / PERIOD_SECONDS)
    rng, series = random.Random(keel.SEED), collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        deployment = Deployment(stack)
        orders, cache = applications = Orders(deployment.primary_ports), Cache(deployment.primary_ports, 0.002)
        deployment.migrate(orders.expected | {f"cache:{i}": page(i) for i in range(2000)})
        for application in applications:
            application.start()
            stack.callback(setattr, application, "is_stopped", True)
        for period in range(1, periods + 1):
            began, primary = time.monotonic(), deployment.settle()
            for application in applications:
                count = application.count
                keel.wait_for(lambda: application.count > count + 1 or application.failure, 60)
                application.latencies, application.errors = [], []
            while time.monotonic() < began + PERIOD_SECONDS * 0.7:
                make_noise(primary, rng)
                time.sleep(3)
            sample = usage(deployment.servers[0])
            for application in applications:
                assert not application.failure and not application.errors, (application, application.failure, application.errors[:3])
                for name, share in ("median", MEDIAN), ("p99", 0.99):
                    sample[f"{type(application).__name__} {name}"] = quantile(list(application.latencies), share)
            for name, value in sample.items():
                series[name].append(value)
            print(f"period {period}: " + ", ".join(f"{name} {value:.1f}" for name, value in sample.items()), flush=True)
            deployment.fail_over()
            check_orders(deployment, orders)
            assert not any(cgroup.killed() for cgroup in deployment.cgroups)
            time.sleep(max(0, began + PERIOD_SECONDS - time.monotonic()))
        evicted = sum(int(server.info("stats")["evicted_keys"]) for server in deployment.servers)
        with deployment.settle().client() as c:
            assert c("FLUSHDB") == "OK"
        check_orders(deployment, orders)
        print(f"{orders.count} orders, {cache.count} pages, at least {evicted} evictions")
    if periods < MIN_JUDGED_PERIODS:
        pytest.skip("the run is too short to check growth")
    allowances = {name: ALLOWANCES.get(name) or LATENCY_ALLOWANCES[name.split()[-1]] for name in series
                  if name in ALLOWANCES or keel.TIMING}
    assert evicted and not {name: found for name, allowance in allowances.items() if (found := growth(series[name], allowance))}
