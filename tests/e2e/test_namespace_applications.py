# SPDX-License-Identifier: BSD-3-Clause
"""Unmodified django-redis and BullMQ share a server that is at its maxmemory."""
import itertools
import json
import subprocess
import time

import pytest

from keel import hang_timeout, info_of, keel_only, npm_package
from levels import AOF, single_voter
from namespaces import MB, check, limit_server, start_with, usage, wait_until_scanned

pytestmark = keel_only

MEMORY = 6 * MB
PAGE = "p" * 4000
JOBS = 500
JOB_BYTES = 2000
POLICY_WARNING = 'It should be "noeviction"'
QUEUE = "jobs bull: policy noeviction"

# Each step prints the numbers of the jobs for which it has succeeded.
PROGRAM = """
const { Queue, Worker } = require("bullmq");
const [step, port, jobs, bytes] = process.argv.slice(1);
const connection = { port: Number(port), host: "127.0.0.1", maxRetriesPerRequest: null };
const queue = new Queue("mail", { connection });
const text = "j".repeat(bytes);
const numbers = [];
const steps = {
  async add() {
    for (let number = 0; number < jobs; ++number) {
      await queue.add("send", { number, text }, { removeOnComplete: true }).then(() => numbers.push(number), (error) => {
        if (!error.message.includes("OOM")) throw error;
      });
    }
  },
  async list() {
    for (const job of await queue.getWaiting()) if (job && job.data.text === text) numbers.push(job.data.number);
  },
  async work() {
    const worker = new Worker("mail", async (job) => { if (job.data.text === text) numbers.push(job.data.number); },
                              { connection, concurrency: 10 });
    worker.on("error", (error) => { throw error; });
    while (await queue.getJobCountByTypes("waiting", "active") > 0) await new Promise((resolve) => setTimeout(resolve, 50));
    await worker.close();
  },
};
steps[step]().then(() => { console.log(JSON.stringify(numbers)); process.exit(0); }, (error) => { console.error(error); process.exit(1); });
"""


def django_cache(server, db=0, login=""):
    settings = pytest.importorskip("django.conf").settings
    if not settings.configured:
        settings.configure()
    backend = pytest.importorskip("django_redis.cache")
    return backend.RedisCache("redis://%s127.0.0.1:%d/%d" % (login, server.port, db), {"KEY_PREFIX": "site"})


class Site:
    """A Django cache and a BullMQ queue on one server, which gets MEMORY bytes for both."""

    def __init__(self, server, c, db=0, login=""):
        self.cache = django_cache(server, db, login)
        self.warnings = ""
        self._server = server
        self._directory = npm_package("bullmq", "ioredis")
        self._pages = itertools.count()
        limit_server(c, MEMORY)
        wait_until_scanned(c)

    def flood(self, size):
        for _ in range(size // len(PAGE) // 20):
            self.cache.set_many({"page:%d" % next(self._pages): PAGE for _ in range(20)})

    def queue(self, step, flooding=False):
        """Runs a step of PROGRAM, and returns its numbers in order."""
        deadline = time.monotonic() + hang_timeout(60)
        with subprocess.Popen(["node", "-e", PROGRAM, step, str(self._server.port), str(JOBS), str(JOB_BYTES)], cwd=self._directory,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as node:
            try:
                while True:
                    self.flood(MB // 8 if flooding else 0)
                    try:
                        output, errors = node.communicate(timeout=0.03)
                        break
                    except subprocess.TimeoutExpired:
                        assert time.monotonic() < deadline, "BullMQ does not finish the step " + step
            finally:
                node.kill()
        assert node.returncode == 0, errors
        self.warnings += errors
        return sorted(json.loads(output))


def scan_calls(c):
    return int(info_of(c, "commandstats")["cmdstat_scan"].split(",")[0].removeprefix("calls="))


def test_no_job_is_lost_beside_a_full_cache(start):
    """maxmemory-policy stays noeviction, which BullMQ checks. The cache's user cannot run FLUSHDB, which would delete the jobs."""
    server = start_with(start, "cache site: policy allkeys-lru ordered yes", QUEUE)
    with server.client() as c:
        assert c("ACL", "SETUSER", "site", "on", ">secret", "~site:*", "+@all", "-flushdb", "-flushall") == "OK"
        site = Site(server, c, login="site:secret@")
        site.flood(2 * MEMORY)
        full = usage(c)["cache"]
        assert full["evicted"] > 0
        assert site.queue("add", flooding=True) == list(range(JOBS))
        site.flood(2 * MEMORY)
        assert usage(c)["cache"]["bytes"] < full["bytes"] - JOBS * JOB_BYTES // 2, "the cache has yielded memory to the jobs"

        site.cache.set_many({"user:%d:%d" % (user, part): part for user in (7, 70) for part in range(30)})
        assert site.cache.delete_pattern("user:7:*") in range(20, 31), "a few may have been evicted"
        assert scan_calls(c) <= 5, "django-redis scans with COUNT 10, and the other keys are not visited"
        assert site.cache.keys("user:7:*") == [] and site.cache.keys("user:70:*") != []
        with pytest.raises(Exception, match="flushdb"):
            site.cache.clear()

        assert site.queue("work", flooding=True) == list(range(JOBS))
        assert usage(c)["jobs"]["evicted"] == 0 and "errorstat_OOM" not in info_of(c, "errorstats")
        assert POLICY_WARNING not in site.warnings
        check(c)


def test_a_cache_in_its_own_database_can_be_cleared(start):
    server = start_with(start, 'cache "" db 1 policy allkeys-lru ordered yes', QUEUE)
    with server.client() as c:
        site = Site(server, c, db=1)
        site.flood(2 * MEMORY)
        assert site.queue("add", flooding=True) == list(range(JOBS))
        assert usage(c)["cache"]["evicted"] > 0
        site.cache.clear()
        assert usage(c)["cache"]["keys"] == 0
        assert site.queue("list") == list(range(JOBS))


def test_clearing_the_cache_leaves_a_namespace_with_flush_no(start):
    server = single_voter(start, {**AOF, "namespace": ["cache site: policy allkeys-lru",
                                                       "orders order: consistency strong flush no"]})
    cache = django_cache(server)
    with server.client() as c:
        assert c("SET", "order:1", "paid") == "OK"
        cache.set_many({"page:%d" % number: number for number in range(3000)})
        cache.clear()
        assert cache.get("page:1") is None and c("KEYS", "*") == [b"order:1"] and c("GET", "order:1") == b"paid"


def test_without_namespaces_allkeys_lru_loses_jobs(start):
    server = start({"maxmemory-policy": "allkeys-lru"})
    with server.client() as c:
        site = Site(server, c)
        assert site.queue("add") == site.queue("list") == list(range(JOBS))
        site.flood(2 * MEMORY)
        assert len(site.queue("list")) < JOBS
        assert POLICY_WARNING in site.warnings


def test_without_namespaces_noeviction_refuses_jobs(start):
    server = start({"maxmemory-policy": "noeviction"})
    with server.client() as c:
        site = Site(server, c)
        with pytest.raises(Exception, match="OOM"):
            site.flood(2 * MEMORY)
        assert len(site.queue("add")) < JOBS
