# SPDX-License-Identifier: BSD-3-Clause
"""FLUSHDB and FLUSHALL beside a namespace with `flush no`."""
import contextlib
import random
import signal

import pytest

import backups
import clusters
import peers
import slot_migrations
import tiers
from group import QUICK, digest, linked, replica_of, restarted, together
from keel import config_get, keel_only, wait_for
from levels import AOF, call, code, single_voter, voter_group
from model_store import BEHIND, marker, start_store
from namespaces import check, start_with, usage
from played_connector import PlayedConnector, store_line
from resp import encode
from slicing import FORKLESS, HOLD_US, at_once, finish_snapshot, load_into, set_delay, wait_for_blocked
from test_consistency_group import unconfirmed
from test_store_write_behind import change

pytestmark = keel_only

KEPT = "orders order: flush no"
STRONG = "orders order: consistency strong flush no"
FEW, MANY = 20, 3000  # keys: flushed at once, and in slices
ORDERS = 50
sizes = pytest.mark.parametrize("size", [FEW, MANY])


def put(c, prefix, count):
    assert c("MSET", *(word for i in range(count) for word in ("%s%d" % (prefix, i), i))) == "OK"


def fill(c, size, tag=""):
    put(c, "order:" + tag, ORDERS)
    put(c, "cache:" + tag, size)
    assert c.pipeline([["HSET", tag + "hash", "f", 1], ["HEXPIRE", tag + "hash", 1000, "FIELDS", 1, "f"],
                       ["SET", tag + "expiring", 1, "EX", 1000]])[-1] == "OK"


def assert_only_orders(c, count=ORDERS):
    assert c("DBSIZE") == len(c("KEYS", "order:*")) == count


def begin_held_flush(c, flusher):
    """The flush has deleted some keys, and continues only slowly until the delay is reset."""
    before = c("DBSIZE")
    set_delay(c, 1_000_000)
    flusher.send("FLUSHDB")
    wait_for(lambda: c("DBSIZE") < before)


@sizes
@pytest.mark.parametrize("flush", ["FLUSHDB", "FLUSHDB SYNC", "FLUSHALL", "FLUSHALL ASYNC"])
def test_a_flush_leaves_the_namespace_unless_it_is_forced(start, size, flush):
    with start_with(start, KEPT, "cache cache: ordered yes").client() as c:
        fill(c, size)
        assert c.pipeline([["SELECT", 3], ["SET", "order:1", 1], ["SELECT", 0]]) == ["OK"] * 3
        assert code(c(*flush.split(), "NOW")) == code(c(*flush.split(), "FORCE", "FORCE")) == "ERR"
        assert c("DBSIZE") == ORDERS + size + 2
        assert c.pipeline([flush.split(), ["SET", "later", 1], ["DEL", "later"]]) == ["OK", "OK", 1]
        assert_only_orders(c)
        check(c)
        assert c.pipeline([["SELECT", 3], ["DBSIZE"], ["SELECT", 0]])[1] == flush.startswith("FLUSHDB")
        assert c(*flush.split(), "force") == "OK" and c("DBSIZE") == 0


def test_the_option_can_be_changed_and_is_saved(start):
    server = start_with(start, "orders order:")
    with server.client() as c:
        assert "flush must be yes or no" in c("NAMESPACE", "SET", "orders", "flush", "never")
        assert c("NAMESPACE", "SET", "orders", "flush", "no") == c("CONFIG", "REWRITE") == "OK"
        assert config_get(c, "namespace") == KEPT and KEPT in server.config_text()
        fill(c, FEW)
        assert c("FLUSHALL") == "OK"
        assert_only_orders(c)
        assert c("NAMESPACE", "SET", "orders", "flush", "yes") == c("FLUSHALL") == "OK" and c("DBSIZE") == 0


@pytest.mark.parametrize("line, warns", [("orders order: consistency strong", True), (STRONG, False), ("orders order:", False)])
def test_a_level_without_the_option_causes_a_warning(start, line, warns):
    assert ("Add the option `flush no`" in single_voter(start, {**AOF, "namespace": line}).log()) == warns


@pytest.mark.parametrize("rules, may_force", [
    ("+@all", True), ("+@all -config", True), ("+@keyspace +@scripting +@admin", True), ("+@all -@admin", False),
    ("+@all -@dangerous +flushdb", False), ("+flushdb +eval", False), ("+flushdb +eval (~* +@admin)", False)])
def test_force_needs_the_admin_category(start, rules, may_force):
    server = start_with(start, KEPT)
    with server.client() as admin, server.client() as c:
        assert admin("ACL", "SETUSER", "u", "on", "nopass", "~*", *rules.split()) == c("AUTH", "u", "") == "OK"
        fill(admin, FEW)
        assert c("FLUSHDB") == "OK"
        replies = [c("FLUSHDB", "SYNC", "FORCE"), c("EVAL", "return redis.call('FLUSHDB', 'FORCE')", 0),
                   admin("ACL", "DRYRUN", "u", "FLUSHDB", "FORCE")]
        assert all(reply == "OK" if may_force else "needs @admin" in str(reply) for reply in replies), replies
        assert_only_orders(admin, 0 if may_force else ORDERS)


@sizes
def test_transactions_and_scripts_flush_atomically(start, size):
    server = start_with(start, KEPT, config=QUICK)
    replica = replica_of(start, server)
    linked(replica)
    with server.client() as c:
        fill(c, size)
        transaction = [["MULTI"], ["SET", "before", 1], ["FLUSHALL"], ["SET", "after", 1], ["DBSIZE"], ["EXEC"]]
        assert c.pipeline(transaction)[-1] == ["OK", "OK", "OK", ORDERS + 1]
        together(server, replica)
        fill(c, size)
        assert c("EVAL", "redis.call('FLUSHDB') return redis.call('DBSIZE')", 0) == ORDERS
        together(server, replica)


@sizes
def test_only_deleted_keys_reach_watchers_tracking_and_blocked_clients(start, size):
    server = start_with(start, KEPT, config={"notify-keyspace-events": "EA"})
    with server.client() as c, server.client() as kept, server.client() as lost, server.client() as blocked, \
            server.client(resp=3) as tracker, server.client() as subscriber:
        fill(c, size)
        assert c("XGROUP", "CREATE", "stream", "g", "$", "MKSTREAM") == kept("WATCH", "order:1") == lost("WATCH", "cache:1") == "OK"
        assert tracker("CLIENT", "TRACKING", "ON") == "OK" and tracker("MGET", "order:1", "cache:1") == [b"1", b"1"]
        blocked.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "stream", ">")
        wait_for_blocked(c, 1)
        subscriber("PSUBSCRIBE", "__keyevent*")
        assert c("FLUSHDB") == "OK"
        assert [client.pipeline([["MULTI"], ["EXEC"]])[-1] for client in (kept, lost)] == [[], None]
        assert tracker.read() == [b"invalidate", [b"cache:1"]] and tracker("PING") == "PONG"
        assert code(blocked.read()) in ("NOGROUP", "UNBLOCKED")
        assert subscriber("PING")[0] == b"pong", "a flush publishes no events"


def test_other_clients_are_served_and_their_earlier_writes_are_flushed(start):
    server = start_with(start, KEPT, config=QUICK)
    replica = replica_of(start, server)
    rng = random.Random(102)
    with server.client() as c, server.client() as first, server.client() as second:
        fill(c, MANY)
        begin_held_flush(c, first)
        second.send("FLUSHALL")
        wait_for_blocked(c, 2)
        c.pipeline([["RENAME", "cache:%d" % i, "renamed:%d" % i] for i in rng.sample(range(MANY), MANY // 2)])
        put(c, "new:", MANY)
        assert c("RENAME", "order:0", "left") == c("SET", "order:new", 1) == "OK"
        set_delay(c, 0)
        assert first.read() == second.read() == "OK"
        assert_only_orders(c)
        check(c)
    together(server, replica)


def test_a_flush_ends_although_its_client_has_gone(start):
    server = start_with(start, KEPT)
    with server.client() as c:
        fill(c, MANY)
        with server.client() as flusher:
            begin_held_flush(c, flusher)
        set_delay(c, 0)
        wait_for(lambda: c("DBSIZE") == ORDERS)
        assert_only_orders(c)


def test_a_flush_ends_although_its_user_is_throttled(start):
    server = start({"namespace": KEPT, "user": "app on >secret ~* +@all", "user-limit": "app requests 100"})
    with server.client() as c, server.client() as flusher, contextlib.ExitStack() as stack:
        put(c, "order:", 5000)
        others = [stack.enter_context(server.client()) for _ in range(10)]
        assert all(client("AUTH", "app", "secret") == "OK" for client in (flusher, *others))
        for other in others:
            other.socket.sendall(encode("PING") * 5000)
        assert flusher("FLUSHDB") == "OK" and c("DBSIZE") == 5000


def test_a_flush_in_progress_follows_the_settings(start):
    server = start_with(start, KEPT, "more more: flush no")
    with server.client() as c, server.client() as flusher:
        fill(c, MANY)
        put(c, "more:", MANY)
        begin_held_flush(c, flusher)
        assert c("NAMESPACE", "SET", "more", "flush", "yes") == "OK"
        set_delay(c, 0)
        assert flusher.read() == "OK"
        assert_only_orders(c)


def test_a_flush_in_progress_ends_with_a_demotion(start):
    server, successor = start_with(start, KEPT, config=QUICK), start(QUICK)
    with server.client() as c, server.client() as flusher:
        fill(c, MANY)
        begin_held_flush(c, flusher)
        assert c("REPLICAOF", "127.0.0.1", successor.port) == "OK"
        assert code(flusher.read()) == "READONLY"


@sizes
def test_the_aof_and_replicas_with_other_namespaces_get_the_same_effect(start, size):
    server = start_with(start, KEPT, config={**QUICK, **AOF})
    replicas = [replica_of(start, server), replica_of(start, server, {"namespace": "cache cache: flush no", "databases": 4})]
    linked(*replicas)
    with server.client() as c:
        fill(c, size)
        assert c.pipeline([["SELECT", 3], ["SET", "order:1", 1], ["SELECT", 0], ["FLUSHALL"], ["WAIT", 2, 0]])[-1] == 2
        assert [call(replica, "DBSIZE") for replica in replicas] == [ORDERS] * 2
    expected = together(server, *replicas)
    server.kill(signal.SIGKILL)
    server.wait_exit()
    server.start()
    assert digest(server) == expected
    with server.client() as c:
        linked(*replicas)
        fill(c, size)
        assert c("FLUSHDB", "FORCE") == c("SET", "order:new", 1) == "OK"
    expected = together(server, *replicas)
    restarted(server)
    assert digest(server) == expected and call(server, "DBSIZE") == 1


@sizes
def test_a_redis_replica_gets_the_same_effect(start, size):
    server = start_with(start, KEPT, config=QUICK)
    replica = replica_of(start, server, binary=peers.binary("redis-7.0"))
    linked(replica)
    with server.client() as c, replica.client() as other:
        put(c, "order:", ORDERS)
        put(c, "cache:", size)
        assert c("FT.DICTADD", "words", "a") == 1
        assert c("FLUSHALL") == "OK" and c("WAIT", 1, 0) == 1
        assert_only_orders(other)
        assert c("FLUSHALL", "FORCE") == "OK" and c("WAIT", 1, 0) == 1 and other("DBSIZE") == 0


@sizes
def test_a_backup_restores_the_states_around_it(start, archive, size):
    server = start_with(start, KEPT, config=backups.SERVER_CONFIG)
    archive.run(server)
    with server.client() as c:
        fill(c, size)
    moments = [backups.write(server), backups.write(server, ["FLUSHALL"]), backups.write(server, ["FLUSHALL", "FORCE"])]
    archive.wait_for(moments[-1])
    for moment in moments:
        archive.check(moment)
    archive.check(moments[1], "--before-flush")


@sizes
@pytest.mark.parametrize("flush", ["FLUSHDB", "FLUSHALL"])
def test_a_backup_finds_the_state_before_it(start, archive, size, flush):
    server = start_with(start, KEPT, config=backups.SERVER_CONFIG)
    archive.run(server)
    backups.write(server, ["FLUSHALL", "FORCE"], ["SELECT", 1], ["SET", "other", 1])
    with server.client() as c:
        fill(c, size)
    before = backups.write(server)
    archive.wait_for(backups.write(server, [flush]))
    archive.check(before, "--before-flush")
    with server.client() as c:
        assert c("SET", "order:0", "newer") == "OK"
        archive.command("restore", "--before-flush", "--into", "127.0.0.1:%d" % server.port)
        assert c.pipeline([["GET", "order:0"], ["GET", "cache:1"], ["SELECT", 1], ["GET", "other"]]) == [b"newer", b"1", "OK", b"1"]


def test_it_has_the_level_of_the_namespaces_that_it_deletes(start):
    servers = voter_group(start, {**AOF, "namespace": STRONG})
    with servers[0].client() as c:
        fill(c, MANY)
        assert c("CONSISTENCY", "STRONG", "FLUSHALL") == "OK"
        together(*servers)
        fill(c, MANY)
        assert c("CONFIG", "SET", "consistency-timeout", 50) == "OK"
        with unconfirmed(*servers):
            assert c("FLUSHALL") == "OK"
            assert_only_orders(c)
            assert code(c("FLUSHALL", "FORCE")) == "UNCERTAIN"


@sizes
def test_the_feed_and_the_indexes_of_the_namespace_stay(start, size):
    server = start_with(start, KEPT + " feed changes", config=QUICK)
    replica = replica_of(start, server)
    linked(replica)
    with server.client() as c:
        for name, prefixes in [("orders", ["order:"]), ("both", ["order:1", "cache:"]), ("cache", ["cache:"])]:
            assert c("FT.CREATE", name, "PREFIX", len(prefixes), *prefixes, "SCHEMA", "t", "TAG") == "OK"
            assert c("FT.ALIASADD", name + "-alias", name) == "OK"
        assert c("FT.DICTADD", "order:words", "a") == 1 and c("FT.DICTADD", "words", *range(600)) == 600
        assert c("HSET", "order:1", "t", "x") == c("HSET", "cache:hash", "t", "x") == 1
        assert c.pipeline([["SELECT", 2], ["FT.CREATE", "other", "SCHEMA", "t", "TAG"], ["SELECT", 0]]) == ["OK"] * 3
        put(c, "cache:", size)
        assert c("FLUSHALL") == "OK"
        assert sorted(c("KEYS", "*")) == [b"changes", b"order:1"] and c("XLEN", "changes") == 1
        assert sorted(c("FT._LIST")) == [b"both", b"orders"]
        assert c("FT.SEARCH", "both-alias", "@t:{x}", "NOCONTENT") == [1, b"order:1"]
        assert (c("FT.DICTDUMP", "order:words"), c("FT.DICTDUMP", "words")) == ([b"a"], [])
        assert c.pipeline([["SELECT", 2], ["FT._LIST"], ["SELECT", 0]])[1] == []
        together(server, replica)

        put(c, "cache:", size)
        assert c("NAMESPACE", "ADD", "audited", "audited:", "feed", "audit") == "OK"
        assert "has a feed" in c("FLUSHDB") and c("DBSIZE") == size + 2
        assert c("FLUSHDB", "FORCE") == "OK" and c("DBSIZE") == 0 and c("FT._LIST") == []
        together(server, replica)


@pytest.mark.parametrize("is_atomic", [False, True])
def test_a_forkless_snapshot_keeps_its_moment(start, is_atomic):
    server = start_with(start, KEPT, config=FORKLESS)
    with server.client() as c:
        fill(c, MANY)
        put(c, "order:many:", MANY)
        expected = c("DEBUG", "DIGEST")
        set_delay(c, HOLD_US if is_atomic else 1000)
        assert c("BGSAVE") == "Background saving started"
        assert (at_once(c, "FLUSHALL") if is_atomic else c("FLUSHALL")) == "OK"
        set_delay(c, 0)
        assert finish_snapshot(c)["rdb_last_bgsave_status"] == "ok"
        assert_only_orders(c, ORDERS + MANY)
    assert load_into(start(), server.file("dump.rdb")) == expected


def test_cold_values_are_flushed_and_kept(start):
    with start_with(start, KEPT, config=tiers.ALWAYS).client() as c:
        value = random.Random(102).randbytes(2000)
        assert set(c.pipeline([["SET", "%s:%d" % (name, i), value] for name in ("order", "cache") for i in range(700)])) == {"OK"}
        assert c("FLUSHDB") == "OK"
        assert_only_orders(c, 700)
        assert c("GET", "order:1") == value and usage(c)["default"]["bytes"] == 0


def test_unsaved_writes_of_a_backing_store_are_never_flushed(start):
    store = start_store(start, BEHIND, "stale 3600")
    change(store)
    with store.server.client() as c:
        assert c("NAMESPACE", "ADD", *KEPT.split()) == "OK"
        kept = sorted(c("KEYS", "*"))
        assert marker("s:2") in kept
        put(c, "cache:", MANY)
        assert "unsaved writes" in c("FLUSHDB") and c("DBSIZE") == MANY + len(kept)
        assert c("NAMESPACE", "ADD", "rows", "s:", "flush", "no") == "OK"
        assert c("FLUSHDB") == "OK" and sorted(c("KEYS", "*")) == kept
        assert "unsaved writes" in c("FLUSHDB", "FORCE")


def test_the_rows_of_a_backing_store_are_loaded_again(start):
    server = start_with(start, KEPT, config={"backing-store": store_line("s")})
    connector = PlayedConnector(server, "s")
    with server.client() as c:
        fill(c, MANY)
        assert connector.serve(c, ["GET", "s:1"], "VALUE", "old") == b"old"
        assert c("FLUSHDB") == "OK"
        assert connector.serve(c, ["GET", "s:1"], "VALUE", "new") == b"new"


def test_a_flush_over_all_shards(start):
    nodes = clusters.cluster(start, 2, 2, config={"namespace": KEPT})
    with clusters.Router(nodes[:2]) as router:
        assert set(router.many([["SET", "%s:%d" % (name, i), i] for name, count in [("order", ORDERS), ("cache", MANY)]
                                for i in range(count)])) == {"OK"}
    with nodes[0].client() as c:
        for name in ("order", "cache"):
            assert c("FT.CREATE", name, "PREFIX", 1, name + ":", "SCHEMA", "t", "TAG") == "OK"
            assert c("FT.DICTADD", name + ":words", "a") == 1
        assert c("FLUSHALL") == "OK" and sorted(c("FT._LIST")) == [b"cache", b"order"]
        assert c("CLUSTER", "FANOUT", "FLUSHALL") == "OK" and c("CLUSTER", "FANOUT", "DBSIZE") == ORDERS
        for primary, replica in zip(nodes[:2], nodes[2:], strict=True):
            together(primary, replica)
            assert call(primary, "FT._LIST") == [b"order"] and call(primary, "FT.DICTDUMP", "cache:words") == []
        assert c("CLUSTER", "FANOUT", "FLUSHALL", "FORCE") == "OK" and c("CLUSTER", "FANOUT", "DBSIZE") == 0
        for primary, replica in zip(nodes[:2], nodes[2:], strict=True):
            together(primary, replica)
            assert call(replica, "FT._LIST") == []


def test_a_flush_aborts_a_slot_import(start):
    nodes = clusters.cluster(start, 2, config={"namespace": KEPT})
    source = clusters.primary_of(nodes, slot_migrations.SLOT)
    target, = (node for node in nodes if node is not source)
    slot_migrations.put_keys(source, 5000, "v" * 1000)
    slot_migrations.hold_snapshot(source)
    slot_migrations.begin(source, target)
    wait_for(lambda: slot_migrations.stored(target) > 0, 30)
    assert call(target, "FLUSHALL") == "OK"
    slot_migrations.wait_state(target, "failed")
    assert call(source, "DBSIZE") == 5000
