# SPDX-License-Identifier: BSD-3-Clause
"""The server's own writes for test_admission_matrix.py: the servers that make them, and the states that only they need.

A topology starts the servers, and returns its probes. A probe stands for one write:

    __init__()       creates the data, but the server has no reason to write yet. Active expiry is off
    trigger()        gives it that reason while the state lasts
    has_happened()   looks for the effect. If only a request causes the write, it also repeats that request

Most probes have a database of their own, and read its size from INFO. That works in every state, and expires no key.
"""
import contextlib
import itertools
import re
import select
import signal
import time

import admission_states as states
import aof
import clusters
import site_harness
import slot_migrations
from admission_origins import TAG
from group import linked, together
from keel import stopped, wait_for
from levels import PATIENT, wait_until_ready
from migrations import LONG_MS, ReplyDelay, migrate_request
from model_store import Database, ModelConnector
from played_connector import NEVER, PlayedConnector, store_line
from resp import encode
from slicing import HOLD_US, finish_snapshot, stat, wait_for_blocked
from test_voters_upgrade import OlderHandshake

# Database 0 has the shared keys, and database 1 the keys that the states write.
SHARED_DB, STATE_DB, EXPIRY_DB, INDEX_DB, EVICTION_DB, LOADED_DB, SWEPT_DB, FEED_DB, FILLER_DB = range(9)
CONFIG = {"appendonly": "yes", "appendfsync": "no", "hz": 50, "cluster-databases": 16, "replica-read-only": "no",
          "replica-keep-data-time": 0}
VOTERS = {**PATIENT, "consistency-voters": 3}
FORKLESS = {"snapshot-method": "forkless", "snapshot-buffer-limit": "1mb", "snapshot-stall-timeout": 3600}
FOREIGN_KEY = "a"  # its slot belongs to the second of two shards


class ReplicationLink(OlderHandshake):
    """The proxy between the restricted server and its replicas."""
    release = "current"
    traffic = b""

    def rewrite(self, data):
        self.traffic += data
        return super().rewrite(data)


class WritingSite(states.Site):
    """`others` are the replicas of `server`."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.link = None
        self.source = None       # in a cluster, the primary of the other shard
        self.paused_writes = []  # a pause begins just before them, in the same transaction
        self.wake = [["SELECT", STATE_DB], ["SET", TAG + "unlogged", 1]]

    def connect_admin(self):
        self.admin = self.connect(self.server)
        self.run("SELECT", STATE_DB)

    def open_link(self):
        self.link = self._cleanup.enter_context(contextlib.closing(ReplicationLink(self.server.port)))

    def run_in(self, db, *commands):
        for words in [["SELECT", db], *commands, ["SELECT", STATE_DB]]:
            self.run(*words)

    def count_keys(self, db):
        """The numbers of keys without and with a TTL."""
        fields = dict(pair.split("=") for pair in self.info("keyspace").get("db%d" % db, "keys=0,expires=0").split(","))
        return int(fields["keys"]) - int(fields["expires"]), int(fields["expires"])


class Repeater:
    """Repeats a request without waiting for its reply, which a state may delay."""

    def __init__(self, site, db=STATE_DB):
        self._client = site.connect(site.server)
        assert self._client("SELECT", db) == "OK"
        self._is_waiting = False
        self.replies = []

    def send(self, *words):
        if self._is_waiting and select.select([self._client.socket], [], [], 0)[0]:
            self.replies.append(self._client.read())
            self._is_waiting = False
        if not self._is_waiting:
            self._client.send(*words)
            self._is_waiting = True


# ---- Probes

class Probe:
    kind = None
    delay = 0.1  # seconds within which an idle server writes after the trigger. A stopped write is watched for that long

    def __init__(self, site):
        self.site = site

    def trigger(self):
        pass

    def due_time(self, triggered):
        return triggered + self.delay


class Expiry(Probe):
    kind = "expiry"

    def __init__(self, site):
        super().__init__(site)
        site.run_in(EXPIRY_DB, ["SET", "expired", 1, "PX", 1])

    def has_happened(self):
        return self.site.count_keys(EXPIRY_DB) == (0, 0)


class ReplicaExpiry(Expiry):
    kind = "replica_expiry"


class SharedExpiry(Probe):
    """The other sites do not expire the key, because this site would merge their record."""
    kind = "shared_expiry"
    delay = 0.3

    def __init__(self, site):
        super().__init__(site)
        site.run_in(SHARED_DB, ["SET", "s:expired", 1, "PX", 1])

    def has_happened(self):
        return self.site.count_keys(SHARED_DB)[1] == 0


class IndexDrop(Probe):
    kind = "index_drop"
    delay = 0.6

    def __init__(self, site):
        super().__init__(site)
        site.run_in(INDEX_DB, ["HSET", "document", "t", "a"], ["FT.CREATE", "idle", "TEMPORARY", 1, "SCHEMA", "t", "TAG"])
        self._idle_time = time.monotonic() + 1

    def due_time(self, triggered):
        return max(triggered, self._idle_time) + self.delay

    def has_happened(self):
        return self.site.count_keys(INDEX_DB) == (0, 0)


class NamespaceEviction(Probe):
    kind = "eviction"
    LINE = "cache cache: db %d policy allkeys-random" % EVICTION_DB

    def __init__(self, site):
        super().__init__(site)
        site.run_in(EVICTION_DB, ["SET", "cache:victim", 1])

    def trigger(self):
        self._operator = Repeater(self.site)

    def has_happened(self):
        self._operator.send("NAMESPACE", "SET", "cache", "maxmemory", 1)
        return self.site.count_keys(EVICTION_DB) == (0, 0)


class ServerEviction(Probe):
    """No other key has a TTL."""
    kind = "eviction"

    def __init__(self, site):
        super().__init__(site)
        site.run_in(EVICTION_DB, ["SET", TAG + "victim", 1, "EX", NEVER])

    def trigger(self):
        self.site.run("CONFIG", "SET", "maxmemory-policy", "volatile-random", "maxmemory", 1)

    def has_happened(self):
        is_evicted = self.site.count_keys(EVICTION_DB) == (0, 0)
        if is_evicted:
            self.site.run("CONFIG", "SET", "maxmemory", 0)
        return is_evicted


class LoadedRow(Probe):
    """Each request has a new key, because the server may hold a row that it cannot cache."""
    kind = "loaded_row"
    LINE = store_line("loaded", "db %d" % LOADED_DB)

    def trigger(self):
        self._rows = ModelConnector(self.site.server, Database(), "loaded").rows
        self._reader = Repeater(self.site, LOADED_DB)

    def has_happened(self):
        key = "loaded:%d" % len(self._rows)
        self._rows[key] = b"row"
        self._reader.send("GET", key)
        return self.site.count_keys(LOADED_DB) != (0, 0)


class StoreSweep(Probe):
    """A shorter lifetime invalidates the cached rows, and so do a restart and a promotion."""
    kind = "store_upkeep"
    LINE = store_line("swept", "db %d" % SWEPT_DB)

    def __init__(self, site):
        super().__init__(site)
        connector = PlayedConnector(site.server, "swept")
        reader = site.connect(site.server)
        assert reader("SELECT", SWEPT_DB) == "OK" and connector.serve(reader, ["GET", "swept:k"], "VALUE", "row") == b"row"

    def trigger(self):
        self._operator = Repeater(self.site)

    def has_happened(self):
        self._operator.send("CONFIG", "SET", "backing-store", "swept fresh %d" % (NEVER // 2))
        return self.site.count_keys(SWEPT_DB) == (0, 0)


class Merge(Probe):
    kind = "merge"
    delay = 0.3

    def __init__(self, site, sender):
        super().__init__(site)
        self._sender = sender

    def trigger(self):
        self._sender.run("SET s:merged 1")

    def has_happened(self):
        return self.site.count_keys(SHARED_DB)[0] == 1


class SiteForget(Probe):
    kind = "site_group"

    def __init__(self, site, forgotten):
        super().__init__(site)
        self._name = forgotten.name

    def trigger(self):
        self._operator = Repeater(self.site)

    def has_happened(self):
        self._operator.send("SITE", "FORGET", self._name)
        return "OK" in self._operator.replies


class FeedEvent(Probe):
    """In each state some key of the namespace changes: by expiry, by a client's write, or by the replay of the AOF.
    The first event creates the feed, because import-mode hides the writes that create the keys."""
    kind = "feed_event"
    LINE = "orders order: db %d feed changes" % FEED_DB
    WRITE = ["SET", "order:written", 1]

    def __init__(self, site):
        super().__init__(site)
        site.run_in(FEED_DB, ["CONFIG", "SET", "import-mode", "yes"], self.WRITE, ["SET", "order:expired", 1, "PX", 1],
                    ["CONFIG", "SET", "import-mode", "no"])
        site.paused_writes += [["SELECT", FEED_DB], self.WRITE, ["SELECT", STATE_DB]]

    def trigger(self):
        self._writer = Repeater(self.site, FEED_DB)

    def has_happened(self):
        self._writer.send(*self.WRITE)
        return self.site.count_keys(FEED_DB)[0] == 2


class VerifyRecord(Probe):
    kind = "control_record"

    def trigger(self):
        self._operator = Repeater(self.site)

    def has_happened(self):
        self._operator.send("VERIFY", "START")
        return b"keel1 verify " in self.site.link.traffic


class SettingsRecord(Probe):
    """The value keeps changing, because a replica that reconnects gets the settings in its handshake."""
    kind = "control_record"
    delay = 0.6

    def trigger(self):
        self._values = itertools.cycle(["volatile-lru", "allkeys-lru"])

    def has_happened(self):
        self.site.run("CONFIG", "SET", "maxmemory-policy", next(self._values))
        return bool(re.search(rb"keel1 settings [^\r]*maxmemory-policy,.,(volatile|allkeys)", self.site.link.traffic))


class SlotDeletion(Probe):
    """The server has imported a slot's keys, and deletes them when the paused source cancels the migration."""
    kind = "slot_deletion"
    SLOT = clusters.slot_of(FOREIGN_KEY)

    def __init__(self, site):
        super().__init__(site)
        self._source = site.connect(site.source)
        commands = [["SELECT", STATE_DB], ["SET", FOREIGN_KEY, 1], ["CLIENT", "PAUSE", LONG_MS, "WRITE"]]
        assert self._source.pipeline(commands) == ["OK"] * 3
        slot_migrations.begin(site.source, site.server, self.SLOT, self.SLOT)
        slot_migrations.wait_state(site.source, "waiting-to-pause")
        wait_for(lambda: not self.has_happened(), what="an imported key")

    def trigger(self):
        self._source.pipeline([["CLUSTER", "CANCELSLOTMIGRATIONS"], ["CLIENT", "UNPAUSE"]])

    def has_happened(self):
        return self.site.run("CLUSTER", "COUNTKEYSINSLOT", self.SLOT) == 0


class DefinitionMerge(Probe):
    """The other shard had an index before it joined. Until the trigger, the server cannot log in there to pull it."""
    kind = "ordinary"
    delay = 0.6

    def __init__(self, site):
        super().__init__(site)
        self._source = site.connect(site.source)
        assert self._source("ACL", "SETUSER", "app", "off") == "OK"
        wait_for(lambda: self._source("FT.CREATE", "pulled", "SCHEMA", "t", "TAG") == "OK", what="an index")

    def trigger(self):
        assert self._source("ACL", "SETUSER", "app", "on") == "OK"

    def has_happened(self):
        return self.site.info("search")["search_number_of_indexes"] == "1"


# ---- Topologies. `size` is the least number of servers in the restricted shard or site. Three servers are voters.

def _begin(site):
    site.connect_admin()
    site.run("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    finish_snapshot(site.admin)


def standalone_primary(site, size):
    """It has replicas, two other sites, backing stores and namespaces."""
    config = {"site-name": "eu", "backing-store": [LoadedRow.LINE, StoreSweep.LINE],
              "namespace": [NamespaceEviction.LINE, FeedEvent.LINE], **(VOTERS if size == 3 else {})}
    site.server = site.start(config)
    site.open_link()
    site.others = [site.start({**config, "replicaof": "127.0.0.1 %d" % site.link.port}) for _ in range(max(size - 1, 1))]
    if size == 3:
        wait_until_ready([site.server, *site.others])
    linked(*site.others)
    _begin(site)
    index_drop = IndexDrop(site)  # first, so that it becomes idle meanwhile
    group = site_harness.SiteGroup(site.start)
    group.append(site_harness.Site("eu", [site.server]))
    us, ap = group.add(), group.add()
    for other in us, ap:
        other.run("DEBUG SET-ACTIVE-EXPIRE 0")
    group.form()
    simple = (Expiry, SharedExpiry, NamespaceEviction, LoadedRow, StoreSweep, FeedEvent, VerifyRecord, SettingsRecord)
    return [index_drop, Merge(site, us), SiteForget(site, ap), *(probe(site) for probe in simple)]


def writable_replica(site, size):
    states.pair(site)
    _begin(site)
    return [ReplicaExpiry(site)]


def cluster_primary(site, size):
    def start(voters):
        return site.start({**PATIENT, "cluster-enabled": "yes", "cluster-node-timeout": 60_000, "masteruser": "app", "masterauth": "any",
                           "cluster-require-full-coverage": "no", "consistency-voters": voters})
    site.server, *site.others = [start(3 if size == 3 else 0) for _ in range(size)]
    site.source = start(1 if size == 3 else 0)
    _begin(site)
    if size == 3:
        site.open_link()
        site.run("CONFIG", "SET", "cluster-announce-port", site.link.port)
    for node, slots in zip((site.server, site.source), clusters.ranges(2)):
        clusters.order(node, "ADDSLOTSRANGE", *slots)
    clusters.order(site.server, "SET-CONFIG-EPOCH", 1)
    clusters.order(site.source, "SET-CONFIG-EPOCH", 2)
    definition_merge = DefinitionMerge(site)
    nodes = [site.server, site.source, *site.others]
    clusters.join(nodes)
    for replica in site.others:
        clusters.order(replica, "REPLICATE", clusters.id_of(site.server))
    clusters.agreed(nodes)
    if size == 3:
        wait_until_ready([site.server, *site.others])
    wait_for(lambda: site.info("search")["search_definition_failing_peers"] == "1", what="a refused pull")
    return [ServerEviction(site), SlotDeletion(site), definition_merge]


# ---- States

def loading(site):
    """A restart. The end of the AOF would take a minute, but the delay is read again for each command."""
    clusters.stop(site.server, signal.SIGTERM)
    with open(aof.incremental(site.server), "ab") as file:
        file.write(encode("SELECT", FILLER_DB) + encode("SET", TAG, 1) + encode("SELECT", FILLER_DB) * 60_000)
    with open(site.server.config_file, "a") as file:
        file.write("key-load-delay 1000\nloading-process-events-interval-bytes 1024\n")
    site.server.expect_exit = False
    site.server.start("loading")
    site.connect_admin()
    wait_for(lambda: site.count_keys(FILLER_DB) != (0, 0), what="the keys of the probes")
    yield
    assert site.info("persistence")["loading"] == "1"
    site.run("CONFIG", "SET", "key-load-delay", 0)
    wait_for(lambda: site.info("persistence")["loading"] == "0", what="the end of loading")


def demoted(site):
    """In a cluster the new primary is paused, so that the server does not receive the same writes from it."""
    if not site.source:
        yield from states.replica(site)
        return
    (successor,) = site.others
    together(site.server, successor)
    assert site.connect(successor)("CLIENT", "PAUSE", LONG_MS, "WRITE") == "OK"
    with stopped(site.source):  # it must not end the migration while the server is still a primary
        clusters.order(successor, "FAILOVER", "TAKEOVER")
        linked(site.server)
    yield
    clusters.order(site.server, "FAILOVER", "TAKEOVER")


def writes_paused(site):
    site.begin(["CLIENT", "PAUSE", LONG_MS, "WRITE"], *site.paused_writes)
    yield
    site.run("CLIENT", "UNPAUSE")


def expiry_off(site):
    """The topology has begun this state."""
    yield
    site.run("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def full_snapshot_buffer(site):
    """The snapshot stalls in the last database. It has the probes' keys by then, so no write waits for a single key."""
    fillers = ["%s%d" % (TAG, i) for i in range(500)]
    site.connect(site.server).pipeline([["SELECT", FILLER_DB], *(["SETRANGE", key, 4000, "v"] for key in fillers)])
    finish_snapshot(site.admin)
    site.run("CONFIG", "SET", "rdb-key-save-delay", HOLD_US)
    site.run("BGSAVE")
    wait_for(lambda: stat(site.admin, "current_save_keys_processed") > 0 and stat(site.admin, "current_cow_size") > 100_000,
             what="a stalled snapshot")
    site.connect(site.server).send_raw(encode("SELECT", FILLER_DB) + b"".join(encode("DEL", key) for key in fillers))
    wait_for_blocked(site.admin, 1)
    yield
    site.run("CONFIG", "SET", "rdb-key-save-delay", 0)
    site.run("BGSAVE", "CANCEL")


def older_voter(site):
    def reconnect_as(release):
        site.link.release = release
        site.run("CLIENT", "KILL", "TYPE", "replica")
        wait_for(lambda: ("Upgrade all voters" in str(site.admin("ARSET", TAG + "array", 1, "a"))) == (release != "current"),
                 what="voters of the release " + release)
    reconnect_as("0.1.0")
    yield
    reconnect_as("current")


def key_in_flight(site):
    site.run("SET", TAG + "migrated", 1)
    with contextlib.closing(ReplyDelay(site.start())) as proxy:
        migrate = site.connect(site.server)
        assert migrate("SELECT", STATE_DB) == "OK"
        migrate.send(*migrate_request(proxy.port, [TAG + "migrated"], "COPY"))
        proxy.wait_until_holding()
        yield
        proxy.release()
        assert migrate.read() == "OK"
