# SPDX-License-Identifier: BSD-3-Clause
"""The restricting states of test_admission_matrix.py.

A state is a generator: it restricts `site.server`, yields, and ends the restriction. If it can, it also writes to the keys
of the blocked requests so that they resume while it lasts. Otherwise the test does so afterwards.
"""
import contextlib
import os
import resource
import signal

import clusters
import slot_migrations
from admission_origins import TAG
from group import QUICK, linked, together
from keel import free_port, info_of, stopped, wait_for
from levels import PATIENT, wait_until_ready
from migrations import LONG_MS, delayed_migration, migrate_request
from resp import Error
from surroundings import Surrounding

SLOT = clusters.slot_of(TAG)
USERS = ["%s on nopass ~* &* +@all" % user for user in ("app", "admin")]
CONFIG = {**QUICK, "user": USERS, "shutdown-on-sigterm": "nosave now force", "notify-keyspace-events": "K$",
          "replica-ignore-disk-write-errors": "yes"}  # without it, a Redis replica exits


class SigxfszIgnored(Surrounding):
    """A write beyond RLIMIT_FSIZE fails, instead of killing Redis."""

    def in_child(self):
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)


class Site:
    """The servers of one test. Requests use the user `app`, and the test itself the user `admin`."""

    def __init__(self, start, binary, config, cleanup):
        self._start, self._binary, self._config, self._cleanup = start, binary, config, cleanup
        self.server = None   # the restricted server
        self.primary = None  # its primary, if it starts as a replica
        self.others = []
        self.owner = None    # the server that has the keys, if they have moved
        self.admin = None
        self.clients = []    # the connections that send requests to `server`
        self.wake = []       # the writes for which blocked requests still wait
        self.is_busy = False

    def start(self, config=None):
        return self._start({**CONFIG, **self._config, **(config or {})}, binary=self._binary, surroundings=[SigxfszIgnored()])

    def connect(self, server, user="admin"):
        client = self._cleanup.enter_context(server.client())
        assert client("AUTH", user, "any") == "OK"
        return client

    def run(self, *words):
        reply = self.admin(*words)
        assert not isinstance(reply, Error), (words, reply)
        return reply

    def info(self, section):
        return info_of(self.admin, section)

    def take_wake(self):
        wake, self.wake = self.wake, []
        return wake

    def begin(self, *commands):
        """Runs the commands in one transaction with the writes that wake blocked requests, which resume after it."""
        replies = self.admin.pipeline([["MULTI"], *self.take_wake(), *commands, ["EXEC"]])[-1]
        assert isinstance(replies, list) and not any(isinstance(reply, Error) for reply in replies), replies

    def settle(self):
        """Waits until the servers have handled what was sent to them."""
        if self.primary:
            self.primary.wait_until_idle()
        if self.is_busy:
            for _ in range(3):
                self.admin("PING")
        else:
            self.server.wait_until_idle()

    def limit_file_size(self, size):
        resource.prlimit(self.server.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


# ---- Topologies

def single(site):
    site.server = site.start()


def pair(site):
    site.primary = site.start()
    site.server = site.start({"replicaof": "127.0.0.1 %d" % site.primary.port})
    linked(site.server)


def voters(site):
    config = {**PATIENT, "consistency-voters": 3}
    site.server = site.start(config)
    site.others = [site.start({**config, "replicaof": "127.0.0.1 %d" % site.server.port}) for _ in range(2)]
    wait_until_ready([site.server, *site.others])


def _nodes(site, count):
    return [site.start({"cluster-enabled": "yes", "cluster-node-timeout": 60_000}) for _ in range(count)]


def one_shard(site):
    (site.server,) = clusters.form(_nodes(site, 1))


def two_shards(site):
    site.server, *site.others = clusters.form(_nodes(site, 2))


def shard_with_replica(site):
    site.server, *site.others = clusters.form(_nodes(site, 1), _nodes(site, 1))


def replica_in_shard(site):
    site.primary, site.server = clusters.form(_nodes(site, 1), _nodes(site, 1))


# ---- States of a connection or its user

def unrestricted(site):
    site.begin()
    yield


def unauthenticated(site):
    site.run("CONFIG", "SET", "requirepass", "secret")
    for client in site.clients:
        assert client("RESET") == "RESET"
    yield


def user_deleted(site):
    site.begin(["ACL", "DELUSER", "app"])
    yield


def acl_rules(*rules):
    def state(site):
        site.begin(*[["ACL", "SETUSER", user, *rules] for user in ("app", "default")])
        yield
    return state


def subscribed(site):
    for client in site.clients:
        assert client("SUBSCRIBE", "channel")[-1] == 1
    yield


# ---- States of a server

def setting(name, restricting, normal):
    def state(site):
        site.begin(["CONFIG", "SET", name, restricting])
        yield
        site.run("CONFIG", "SET", name, normal)
    return state


def failed_snapshot(site):
    site.run("CONFIG", "SET", "stop-writes-on-bgsave-error", "no", "save", "3600 1000000")
    with contextlib.suppress(FileNotFoundError):
        os.remove(site.server.file("dump.rdb"))
    os.mkdir(site.server.file("dump.rdb"))
    site.run("BGSAVE")
    wait_for(lambda: site.info("persistence")["rdb_last_bgsave_status"] == "err", what="a failed snapshot")
    yield from setting("stop-writes-on-bgsave-error", "yes", "no")(site)


def failed_aof(site):
    def has_status(status):
        return site.info("persistence")["aof_last_write_status"] == status
    wait_for(lambda: site.info("persistence")["aof_rewrite_in_progress"] == "0", what="the end of the rewrite")
    site.limit_file_size(1)
    # These writes cause the failure. The pause keeps the woken requests from resuming before it.
    writes = [["SET", "unlogged", 1]] if site.primary else [*site.take_wake(), ["CLIENT", "PAUSE", LONG_MS, "WRITE"]]
    site.connect(site.primary or site.server).pipeline([["MULTI"], *writes, ["EXEC"]])
    wait_for(lambda: has_status("err"), what="a failed write to the AOF")
    site.run("CLIENT", "UNPAUSE")
    yield
    site.limit_file_size(resource.RLIM_INFINITY)
    wait_for(lambda: has_status("ok"), what="a working AOF")


def failed_audit_log(site):
    """DBSIZE is audited, and the writes that wake blocked requests are not."""
    site.limit_file_size(1)
    wait_for(lambda: isinstance(site.admin("DBSIZE"), Error), what="a failed write to the audit log")
    site.begin()
    yield
    site.limit_file_size(resource.RLIM_INFINITY)
    wait_for(lambda: not isinstance(site.admin("DBSIZE"), Error), what="a working audit log")


def replica(site):
    """A primary becomes the replica of a server that is down, and so keeps its data."""
    if site.primary:
        yield
        return
    site.begin(["REPLICAOF", "127.0.0.1", free_port()])
    yield
    site.run("REPLICAOF", "NO", "ONE")


def writes_paused(site):
    site.begin(["CLIENT", "PAUSE", LONG_MS, "WRITE"])
    yield
    site.run("CLIENT", "UNPAUSE")


def all_paused(site):
    """Redis pauses CLIENT UNPAUSE too, except for a monitor."""
    monitor = site.connect(site.server)
    assert monitor("MONITOR") == "OK"
    site.begin(["CLIENT", "PAUSE", LONG_MS, "ALL"])
    yield
    monitor.send("CLIENT", "UNPAUSE")


def loading(site):
    """A full resynchronization, which takes four seconds. Redis ends it early when the delay is removed."""
    def is_loading():
        return site.info("persistence")["loading"] == "1"
    site.run("CONFIG", "SET", "key-load-delay", 2000, "loading-process-events-interval-bytes", 1024)
    commands = [["CONFIG", "SET", "rdbcompression", "no"], ["DEBUG", "POPULATE", 2000, "filler", 1024], ["DEBUG", "CHANGE-REPL-ID"],
                ["CLIENT", "KILL", "TYPE", "replica"]]
    assert site.connect(site.primary).pipeline(commands)[:3] == ["OK"] * 3
    wait_for(is_loading, what="the start of loading")
    site.is_busy = True
    yield
    site.run("CONFIG", "SET", "key-load-delay", 0)
    wait_for(lambda: not is_loading(), what="the end of loading")


def busy_script(site):
    """The script ends when the server has run UNWATCH, which is allowed meanwhile. SCRIPT KILL fails after a write."""
    script = "".join("redis.call(%s) " % ", ".join("'%s'" % word for word in words) for words in site.take_wake())
    script += "while not redis.call('INFO', 'commandstats'):find('cmdstat_unwatch') do end return 1"
    site.run("CONFIG", "SET", "busy-reply-threshold", 1)
    runner = site.connect(site.server)
    runner.send("EVAL", script, 0)
    wait_for(lambda: isinstance(site.admin("PING"), Error), what="a busy script")
    site.is_busy = True
    yield
    site.run("UNWATCH")
    assert runner.read() == 1


def keys_in_flight(site):
    """MIGRATE COPY has sent the keys, and waits for the target's reply."""
    with delayed_migration(site.server, site.start(), site.run("KEYS", "*"), "COPY") as (migrate, proxy):
        site.begin()
        yield
        proxy.release()
        assert migrate.read() == "OK"


def no_quorum(site):
    def accepts_writes():
        return site.admin("SET", "probe", 1) == "OK"
    with stopped(site.others[0]), stopped(site.others[1]):
        wait_for(lambda: not accepts_writes(), what="a lost quorum")
        yield
    wait_for(accepts_writes, 30, what="a quorum")


# ---- States of a cluster

def _open_slot(site):
    """Returns the command that opens the slot on the source."""
    clusters.order(site.others[0], "SETSLOT", SLOT, "IMPORTING", clusters.id_of(site.server))
    return ["CLUSTER", "SETSLOT", SLOT, "MIGRATING", clusters.id_of(site.others[0])]


def _migrate_keys(site):
    site.owner = site.others[0]
    return migrate_request(site.owner.port, {*site.run("KEYS", "*"), *(words[1].encode() for words in site.wake)})


def _assign_slot(site):
    return ["CLUSTER", "SETSLOT", SLOT, "NODE", clusters.id_of(site.others[0])]


def slot_migrating(site):
    site.begin(_open_slot(site))
    yield


def keys_migrated(site):
    site.begin(_open_slot(site), _migrate_keys(site))
    yield
    clusters.order(site.owner, *_assign_slot(site)[1:])
    site.run(*_assign_slot(site))


def slot_moved(site):
    site.begin(_open_slot(site), _migrate_keys(site), _assign_slot(site))
    clusters.order(site.owner, *_assign_slot(site)[1:])
    yield


def slot_importing(site):
    """The slot has moved, and is about to move back. The clients do not send ASKING."""
    site.begin(_open_slot(site), _migrate_keys(site), _assign_slot(site),
               ["CLUSTER", "SETSLOT", SLOT, "IMPORTING", clusters.id_of(site.owner)])
    clusters.order(site.owner, *_assign_slot(site)[1:])
    yield
    site.run("CLUSTER", "SETSLOT", SLOT, "STABLE")


def slot_handover(site):
    """The last step of an atomic migration: the target does not confirm it yet."""
    site.owner = site.others[0]
    site.run("CONFIG", "SET", "cluster-manual-failover-timeout", LONG_MS)
    site.run("CLIENT", "PAUSE", LONG_MS, "WRITE")
    slot_migrations.begin(site.server, site.owner, SLOT, SLOT)
    slot_migrations.wait_state(site.server, "waiting-to-pause")
    with stopped(site.owner):
        site.run("CLIENT", "UNPAUSE")
        slot_migrations.wait_state(site.server, "failover-paused")
        yield
    slot_migrations.wait_state(site.server, "success")


def cluster_replica(site):
    """After a failover."""
    if not site.primary:
        site.owner = site.others[0]
        together(site.server, site.owner)
        clusters.order(site.owner, "FAILOVER", "TAKEOVER")
        wait_for(lambda: site.info("replication").get("master_link_status") == "up", what="a demoted primary")
    yield


def cluster_down(site):
    def is_down():
        for node in filter(None, [site.primary, site.server]):
            clusters.ask(node, "DELSLOTS", 0)  # repeated, because a heartbeat can assign the slot again
        return not clusters.is_up(site.server)
    if site.primary:
        assert site.connect(site.primary)("CONFIG", "SET", "cluster-require-full-coverage", "no") == "OK"
    wait_for(is_down, what="a cluster that is down")
    yield
    clusters.order(site.primary or site.server, "ADDSLOTS", 0)
    wait_for(lambda: clusters.is_up(site.server), what="a cluster that is up")
