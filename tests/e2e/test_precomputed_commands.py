# SPDX-License-Identifier: BSD-3-Clause
"""Set operations, SORT, COPY and range removals are computed in slices, and take effect at one moment."""
import concurrent.futures
import contextlib
import json
import random
import re

import pytest

import clusters
import namespaces
import tiers
from group import call, primary, replica_of, restarted, together
from keel import SANITIZED, info_of, keel_only, wait_for
from levels import voter_group
from resp import Push
from slicing import HOLD_US, at_once, set_delay, stat

pytestmark = keel_only

SIZE = 13_000
UNITED = SIZE * 3 // 2  # members of sa and sb
FILL = """
local size = tonumber(ARGV[1])
for i = 1, size do
  redis.call('sadd', KEYS[1], 'm' .. i)
  redis.call('sadd', KEYS[2], 'm' .. 2 * i)
  redis.call('zadd', KEYS[3], i % 97, 'm' .. i, i % 89, 'n' .. i, i, 'o' .. i)
  redis.call('zadd', KEYS[4], 0, 'm' .. 3 * i, 0, 'p' .. i, 0, 'q' .. i)
end"""
FILL_OTHERS = """
local pad = string.rep('x', 90)
for i = 1, tonumber(ARGV[1]) do
  redis.call('rpush', 'numbers', i * 7919 % 1009 + 0.25, i)
  redis.call('rpush', 'list', i .. pad)
  redis.call('hset', 'hash', 'f' .. i, pad)
  redis.call('xadd', 'stream', i .. '-1', 'f', i .. pad)
end
redis.call('hexpireat', 'hash', 4000000000, 'fields', 1, 'f7')
redis.call('xgroup', 'create', 'stream', 'group', 0)
redis.call('sadd', 'few', 'm1', 'm2', 'other')
redis.call('sadd', 'integers', 1, 2, 3)"""
DOCUMENT = json.dumps({"rows": [{"id": i, "text": "x" * 10} for i in range(SIZE)], "last": 1})

COMMANDS = [
    "ZUNIONSTORE out 3 za zb sa WEIGHTS 2 3 0.5", "ZUNIONSTORE za 3 za few none AGGREGATE MAX", "ZINTERSTORE out 2 za zb AGGREGATE COUNT",
    "ZINTERSTORE out 2 sa za", "ZDIFFSTORE out 2 za sb", "ZDIFFSTORE out 3 za few integers",
    "ZUNION 2 za sa WITHSCORES", "ZINTER 2 za zb", "ZDIFF 2 zb za WITHSCORES", "ZINTERCARD 2 za sa",
    "SUNIONSTORE out sa sb", "SUNIONSTORE sa sa few integers none sb", "SINTERSTORE out sa sb", "SDIFFSTORE out sa sb",
    "SDIFFSTORE out sa few integers", "SUNION sa sb few", "SINTER sa sb", "SDIFF sa sb", "SINTERCARD 2 sa sb", "SUNIONCARD 2 sa sb",
    "SDIFFCARD 2 sa sb", "SINTERSTORE out sa" + " sb" * 9, "SDIFF sa" + " sb" * 9, "ZINTER 10 sa" + " za" * 9, "ZDIFF 10 sa" + " zb" * 9,
    "ZREMRANGEBYRANK za 100 -100", "ZREMRANGEBYRANK za 0 20000", "ZREMRANGEBYSCORE za 20 +inf", "ZREMRANGEBYLEX zb [m5 (q5",
    "COPY za out REPLACE", "COPY sa out DB 1", "COPY hash out REPLACE", "COPY list out REPLACE", "COPY stream out REPLACE",
    "SORT numbers", "SORT numbers DESC LIMIT 700 3000 STORE out", "SORT sa ALPHA STORE sa", "SORT_RO za ALPHA LIMIT 5 10", "SORT sa",
    "DUMP za", "DUMP hash", "DUMP list", "DUMP stream", "DUMP json", "JSON.GET json", "JSON.GET json INDENT __ NEWLINE ~ $.rows[*]"]
# Each changes the result of the commands that read its key.
WRITES = {"sa": "SADD sa m{n}", "sb": "SREM sb m{n}", "za": "ZINCRBY za 50 m{n}", "zb": "ZADD zb 0 m{n}", "few": "SADD few m{n}",
          "none": "SADD none m{n}", "numbers": "RPUSH numbers {n}", "list": "LPUSH list {n}", "hash": "HSET hash f{n} new",
          "stream": "XDEL stream {n}-1", "json": "JSON.SET json $.rows[1].id {n}", "out": "SET out {n}", "integers": "SADD integers {n}"}
UNDECLARED = "return redis.pcall(unpack(ARGV))"


def fill_sets(client, prefix=""):
    assert client("EVAL", FILL, 4, *(prefix + key for key in ("sa", "sb", "za", "zb")), SIZE) is None


def fill_with_originals(*servers):
    """Database 2 gets a copy of each key."""
    for server in servers:
        with server.client() as client:
            fill_sets(client)
            assert client.pipeline([["EVAL", FILL_OTHERS, 0, SIZE], ["JSON.SET", "json", "$", DOCUMENT]]) == [None, "OK"]
            client.pipeline([["MULTI"], *(["COPY", key, key, "DB", 2] for key in client("KEYS", "*")), ["EXEC"]])


@pytest.fixture
def c(server):
    """A client of a server with large sets, whose sliced commands stop after their first step."""
    with server.client() as client:
        fill_sets(client)
        assert client("CONFIG", "RESETSTAT") == "OK"
        set_delay(client, HOLD_US)
        yield client


@contextlib.contextmanager
def waiting(server, c, command, resp=2):
    """A client whose request waits."""
    blocked = stat(c, "blocked_clients")
    with server.client(resp=resp) as client:
        client.send(*command.split())
        wait_for(lambda: stat(c, "blocked_clients") == blocked + 1, 30, 0.001, command + " to wait")
        yield client


class Model:
    """A second server, which runs the commands atomically in the order that MONITOR has shown."""

    def __init__(self, stack, server, model):
        self.client = stack.enter_context(model.client())
        self.monitor = stack.enter_context(server.client())
        self.marker = stack.enter_context(server.client())
        assert self.monitor("MONITOR") == "OK"

    def comparable(self, words, reply):
        if words[0] == "DUMP" and reply is not None:
            return self.client.pipeline([["RESTORE", "dumped", 0, reply], ["DEBUG", "DIGEST-VALUE", "dumped"], ["DEL", "dumped"]])
        return sorted(reply) if words[0] in ("SUNION", "SINTER", "SDIFF") and isinstance(reply, list) else reply

    def check(self, replies):
        """`replies` has a list of replies for each request, in their order."""
        self.marker("ECHO", "end")
        while (words := tuple(re.findall('"(.*?)"', line := self.monitor.read()))) != ("ECHO", "end"):
            if words in replies and " lua]" not in line:
                actual = self.comparable(words, replies[words].pop(0))
                assert actual == self.comparable(words, at_once(self.client, *words)), words
        assert not any(replies.values())


def test_each_command_equals_its_atomic_form_under_concurrent_writes(start):
    server, reference = start(), start()
    rng = random.Random(60)
    with contextlib.ExitStack() as stack:
        c = stack.enter_context(server.client())
        fill_with_originals(server, reference)
        model = Model(stack, server, reference)
        changed = set()
        for number, command in enumerate(COMMANDS):
            restore = [["DEL", key] for key in changed] + [["SELECT", 2]] + [["COPY", key, key, "DB", 0] for key in changed]
            for client in (c, model.client):
                client.pipeline([["MULTI"], *restore, ["SELECT", 0], ["EXEC"]])
            changed = {key for key in command.split() if key in WRITES}
            set_delay(c, HOLD_US)
            with contextlib.ExitStack() as clients:
                requests = {tuple(command.split()): clients.enter_context(waiting(server, c, command))}
                for key in sorted(changed):
                    write = WRITES[key].format(n=rng.randrange(2, 2 * SIZE, 2)).split()
                    words = ("EVAL", UNDECLARED, "0", *write) if rng.random() < 0.3 else tuple(write)
                    requests[words] = clients.enter_context(server.client())
                    assert requests[words]("PING") == "PONG"
                    requests[words].send(*words)
                assert c("PING") == "PONG"  # the writes have run, or wait
                set_delay(c, 0)
                model.check({words: [client.read()] for words, client in requests.items()})
            assert stat(c, "total_sliced_commands") == number + 1, command
            assert c("DEBUG", "DIGEST-VALUE", *changed) == model.client("DEBUG", "DIGEST-VALUE", *changed), command
        assert c("DEBUG", "DIGEST") == model.client("DEBUG", "DIGEST")


def test_concurrent_clients_a_replica_and_the_aof_equal_the_atomic_form(start):
    server, reference = primary(start, {"appendonly": "yes", "auto-aof-rewrite-percentage": 0}), start()
    replica = replica_of(start, server)
    commands = [command for command in COMMANDS if not command.startswith(("DUMP", "JSON", "SORT sa", "ZREM"))]

    def run(requests):
        replies = {}
        with server.client() as client:
            for request in requests:
                replies.setdefault(tuple(request.split()), []).append(client(*request.split()))
        return replies

    fill_with_originals(server, reference)
    together(server, replica)
    with contextlib.ExitStack() as stack:
        model = Model(stack, server, reference)
        rng = random.Random(61)
        rng.shuffle(commands)
        writes = [rng.choice(list(WRITES.values())).format(n=n) for n in range(300)]
        shares = [commands[0::2], commands[1::2] + ["ZREMRANGEBYRANK zb 10 20000"], writes[0::2], writes[1::2]]
        with concurrent.futures.ThreadPoolExecutor(len(shares)) as pool:
            model.check({words: replies for share in pool.map(run, shares) for words, replies in share.items()})
        expected = model.client("DEBUG", "DIGEST")
    assert together(server, replica) == expected
    assert int(replica.info("stats")["total_sliced_commands"]) > 0
    assert call(restarted(server), "DEBUG", "DIGEST") == expected


def test_other_clients_see_nothing_before_the_commit(server, c):
    with waiting(server, c, "ZREMRANGEBYRANK za 1 -2") as remover, waiting(server, c, "ZADD za -1 new") as writer:
        assert c.pipeline([["ZCARD", "za"], ["ZSCORE", "za", "o9"], ["SADD", "sa", "new"]]) == [3 * SIZE, b"9", 1]
        set_delay(c, 0)
        assert [remover.read(), writer.read(), c("ZCARD", "za")] == [3 * SIZE - 2, 1, 3]


def test_a_scan_continues_across_a_range_removal(c):
    set_delay(c, 0)
    cursor, first = c("ZSCAN", "za", 0, "COUNT", SIZE)
    assert (c("ZREMRANGEBYSCORE", "za", 0, 100), stat(c, "total_sliced_commands")) == (2 * SIZE + 100, 2)
    assert set(first[::2] + c("ZSCAN", "za", cursor, "COUNT", 10 * SIZE)[1][::2]) >= set(c("ZRANGE", "za", 0, -1))


def test_requests_and_sliced_replies_take_turns(server, c):
    with contextlib.ExitStack() as stack:
        commands = ["SINTERCARD 2 sa sb", "ZRANGE za 0 -1", "COPY zb copy", "SMEMBERS sa", "ZINTERCARD 2 za zb"]
        clients = [stack.enter_context(waiting(server, c, command)) for command in commands]
        assert stat(c, "total_sliced_commands") == 1
        set_delay(c, 1)
        replies = [client.read() for client in clients]
    assert [replies[0], len(replies[1]), replies[2], len(replies[3]), replies[4]] == [SIZE // 2, 3 * SIZE, 1, SIZE, SIZE // 3]
    assert stat(c, "total_sliced_commands") == len(commands)


@pytest.mark.parametrize("change, expected", [("FLUSHALL", 0), ("SWAPDB 0 1", 0), ("SET late 1", "WRONGTYPE"), ("SADD late x", UNITED + 1)])
def test_a_result_is_not_used_after_its_inputs_were_replaced(server, c, change, expected):
    with waiting(server, c, "SUNIONSTORE out sa sb late") as client:
        c(*change.split())
        set_delay(c, 0)
        reply = client.read()
        assert getattr(reply, "code", reply) == expected


@pytest.mark.parametrize("active", [0, 1])
def test_an_input_that_expires_meanwhile_is_missing(server, c, active):
    with server.client() as client:
        c("DEBUG", "SET-ACTIVE-EXPIRE", active)
        client.send_raw(b"PEXPIRE sb 500\r\nSUNIONSTORE out sa sb\r\n")
        wait_for(lambda: stat(c, "total_sliced_commands") == 1)
        wait_for(lambda: c("DEBUG", "SLEEP", 0.5) and (not active or stat(c, "expired_keys") == 1))
        set_delay(c, 0)
        assert [client.read(), client.read()] == [1, SIZE]


def test_a_request_whose_inputs_keep_changing_runs_at_once_in_the_end(server, c):
    with waiting(server, c, "SUNIONSTORE out sa sb") as client:
        for attempt in range(3):
            server.wait_until_idle()
            assert c.pipeline([["EXISTS", "out"], ["EVAL", UNDECLARED, 0, "SADD", "sa", attempt]]) == [0, 1]
        assert client.read() == UNITED + 3


@pytest.mark.parametrize("change, code", [("ACL SETUSER default -sunionstore", "NOPERM"), ("CONFIG SET maxmemory 1", "OOM")])
def test_a_refusal_at_the_commit_stores_nothing_and_releases_the_inputs(server, c, change, code):
    with waiting(server, c, "SUNIONSTORE out sa sb") as client, waiting(server, c, "SREM sa m1") as writer:
        assert c(*change.split()) == "OK"
        set_delay(c, 0)
        replies = [client.read().code, writer.read(), c("EXISTS", "out")]
        assert (c("ACL", "SETUSER", "default", "+@all"), replies) == ("OK", [code, 1, 0])
    wait_for(lambda: stat(c, "mem_pool_long_reads") == 0, 30)


@pytest.mark.parametrize("has_unread_reply", [False, True])
@pytest.mark.parametrize("threads, request_line", [(1, b"SUNIONSTORE out sa sb"), (2, b"SUNIONSTORE out sa sb"), (1, b"DUMP za")])
def test_a_pipeline_runs_to_its_end_if_the_client_closes_without_reading(start, threads, request_line, has_unread_reply):
    server = start({"io-threads": threads, "slice-delay": 1})
    with server.client() as c:
        fill_sets(c)
        with server.client() as client:
            if has_unread_reply:
                client.send("INCR", "pings")
                wait_for(lambda: c("EXISTS", "pings"), 30)
            client.send_raw(b"SET first 1\r\n" + (request_line + b"\r\n") * 3 + b"SET last 1\r\n")
        wait_for(lambda: c("EXISTS", "last") and stat(c, "connected_clients") == 1, 30)


def test_few_long_members_are_computed_in_slices(start):
    with start({"slice-delay": 1}).client() as c:
        assert c("SADD", "set", *(b"%020000d" % i for i in range(200))) == 200
        commands = ["SUNIONSTORE out set none", "ZUNIONSTORE out 1 set", "SORT set ALPHA STORE out"]
        assert (c.pipeline(command.split() for command in commands), stat(c, "total_sliced_commands")) == ([200] * 3, 3)


def test_a_job_that_reuses_freed_memory_evicts_nothing(start):
    with start({"slice-delay": 1, "maxmemory-policy": "allkeys-lru"}).client() as c:
        c("EVAL", "for i = 1, 100000 do redis.call('sadd', 's' .. i % 5, 'm' .. i) redis.call('sadd', 'holes', 'm' .. i) end", 0)
        assert c("DEL", "holes") == 1
        wait_for(lambda: stat(c, "lazyfree_pending_objects") == 0, 30)
        assert c("CONFIG", "SET", "maxmemory", stat(c, "used_memory") + 400_000) == "OK"
        assert c("SUNIONCARD", 5, "s0", "s1", "s2", "s3", "s4") == 100_000
        assert (stat(c, "total_sliced_commands"), c("DBSIZE")) == (1, 5)


def test_the_scratch_space_of_a_job_moves_nothing_to_the_tier(start):
    with start(tiers.ROOMY).client() as c:
        c("EVAL", "for i = 1, 200000 do redis.call('sadd', 's' .. i % 5, 'm' .. i) end", 0)
        tiers.write(c, range(500))
        tiers.configure(c, "maxmemory", stat(c, "used_memory") + 2_000_000)
        for _ in range(10):
            assert c.pipeline(["SUNIONCARD 5 s0 s1 s2 s3 s4".split(), ["SET", "small", 1]]) == [200_000, "OK"]
            if SANITIZED:  # without jemalloc, MemoryMeter subtracts what the background thread frees during the next job
                wait_for(lambda: stat(c, "used_memory") < stat(c, "maxmemory") - 1_500_000, 60)
        tiers.wait_until_settled(c)
        assert (stat(c, "tier_cooled_values"), stat(c, "total_sliced_commands")) == (0, 10)


@pytest.mark.parametrize("command", ["SINTERSTORE sa none", "ZINTERSTORE sa 1 none", "ZRANGESTORE sa none 0 -1", "BITOP OR sa none"])
def test_an_empty_result_frees_the_old_destination_in_the_background(c, command):
    assert [c(*command.split()), c("EXISTS", "sa")] == [0, 0]
    wait_for(lambda: stat(c, "lazyfreed_objects") == 1)


def test_a_pause_delays_the_commit(server, c):
    with waiting(server, c, "SUNIONSTORE out sa sb") as client:
        assert c("CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
        set_delay(c, 0)
        assert c.pipeline([["SUNIONCARD", 2, "sa", "sb"], ["EXISTS", "out"], ["CLIENT", "UNPAUSE"]]) == [UNITED, 0, "OK"]
        assert client.read() == UNITED


def test_observers_and_statistics_see_one_command(server, c):
    assert c("CONFIG", "SET", "slowlog-log-slower-than", 0, "notify-keyspace-events", "EAm") == "OK"
    with server.client(resp=3) as observer, waiting(server, c, "BZPOPMAX out 0") as popper:
        observer.pipeline([["CLIENT", "TRACKING", "ON"], ["EXISTS", "out"], ["WATCH", "out"], ["CONFIG", "RESETSTAT"]])
        observer("PSUBSCRIBE", "__keyevent@0__:*")
        with waiting(server, c, "ZUNIONSTORE out 3 za none zb") as client:
            set_delay(c, 0)
            assert [client.read(), popper.read()[1]] == [6 * SIZE - SIZE // 3, b"o%d" % SIZE]
        pushed = [observer.read() for _ in range(4)]
        assert Push([b"invalidate", [b"out"]]) in pushed
        assert [push[2].split(b":")[1] for push in pushed if push[0] == b"pmessage"] == [b"keymiss", b"zunionstore", b"zpopmax"]
        assert observer.pipeline([["MULTI"], ["EXEC"]])[1] is None
    assert (stat(c, "keyspace_hits"), stat(c, "keyspace_misses")) == (2, 1)
    assert info_of(c)["cmdstat_zunionstore"].startswith("calls=1,")
    assert [entry[3][0] for entry in c("SLOWLOG", "GET", -1)].count(b"ZUNIONSTORE") == 1


def test_a_skipped_reply_and_resp3(server, c):
    set_delay(c, 1)
    with server.client(resp=3) as client:
        client.send_raw(b"CLIENT REPLY SKIP\r\nSINTER sa sb\r\nZINTER 2 za zb WITHSCORES\r\nSDIFF sa sb\r\n")
        replies = [client.read(), client.read()]
        assert replies[0] == at_once(client, "ZINTER", 2, "za", "zb", "WITHSCORES")
        assert replies[1] == at_once(client, "SDIFF", "sa", "sb")
    assert stat(c, "total_sliced_commands") == 3


def test_scripts_transactions_and_short_commands_run_at_once(c):
    assert c("EVAL", "return redis.call('SUNIONSTORE', 'out', 'sa', 'sb')", 0) == at_once(c, "SUNIONCARD", 2, "sa", "sb") == UNITED
    short = ["SINTERCARD 2 sa sb LIMIT 5", "ZREMRANGEBYRANK za 0 99", "COPY sa out", "SINTERSTORE out sa none", "ZREMRANGEBYRANK zb 0 -1"]
    assert c.pipeline(command.split() for command in short) == [5, 100, 0, 0, 3 * SIZE]
    assert (c("EXISTS", "zb"), stat(c, "total_sliced_commands")) == (0, 0)


def test_voters_acknowledge_while_they_compute(start):
    leader, *replicas = voter_group(start)
    with leader.client() as c:
        fill_sets(c)
        together(leader, *replicas)
        for replica in replicas:
            assert call(replica, "CONFIG", "SET", "slice-delay", HOLD_US) == "OK"
        writes = ["ZUNIONSTORE out 2 za zb", "ZREMRANGEBYRANK out 0 19999", "ZADD za 1 new", "SET key 1"]
        assert [c("CONSISTENCY", "QUORUM", *write.split()) for write in writes] == [6 * SIZE - SIZE // 3, 20000, 1, "OK"]
        for replica in replicas:
            assert (call(replica, "EXISTS", "out"), call(replica, "CONFIG", "SET", "slice-delay", 0)) == (0, "OK")
        assert c("WAIT", 2, 0) == 2
    together(leader, *replicas)
    assert [replica.info("stats")["total_sliced_commands"] for replica in replicas] == ["2", "2"]


def test_a_replica_serves_reads_while_it_computes_and_is_promoted_with_the_result(start):
    source = primary(start)
    replica = replica_of(start, source, {"slice-delay": HOLD_US})
    with source.client() as p, replica.client() as r:
        fill_sets(p)
        together(source, replica)
        assert p.pipeline([["SADD", "sa", "new"], ["SUNIONSTORE", "out", "sa", "sb"], ["DEL", "sb"]]) == [1, UNITED + 1, 1]
        assert p("PING") == "PONG"  # DEL may have had an iteration of its own, which writes to the client before the replica
        wait_for(lambda: stat(r, "total_sliced_commands") == 1, 30)
        assert r.pipeline([["SCARD", "sa"], ["SCARD", "out"], ["REPLICAOF", "NO", "ONE"]]) == [SIZE + 1, 0, "OK"]
        assert r("DEBUG", "DIGEST") == p("DEBUG", "DIGEST")


@pytest.mark.parametrize("is_voter", [False, True])
@pytest.mark.parametrize("read, reads_per_job", [("ZINTERCARD 30" + " za zc" * 15, 1), ("DEBUG SLEEP 0.1", 3)], ids=["sliced", "blocking"])
def test_slow_readers_do_not_starve_the_jobs_of_the_replication_stream(start, read, reads_per_job, is_voter):
    """Without its share, a job waits for one sliced read, or takes several iterations with two blocking reads each."""
    rounds = 60
    source, replica, *_ = voter_group(start) if is_voter else (first := primary(start), replica_of(start, first))

    def count_reads():
        with replica.client() as reader:
            return next(count for count in range(1, 10 * rounds)
                        if reader.pipeline([read.split(), ["GET", "rounds"]])[1] == b"%d" % rounds)

    with source.client() as p:
        fill_sets(p)
        assert p.pipeline([["COPY", "za", "zc"], ["ZRANGESTORE", "small", "za", 0, 4999]]) == [1, 5000]
        together(source, replica)
        assert call(replica, "CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
        p.pipeline([["ZUNIONSTORE", "out", 1, "small"], ["ZINCRBY", "za", 1, "m1"], ["INCR", "rounds"]] * rounds)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        readers = [pool.submit(count_reads) for _ in range(2)]
        assert call(replica, "CLIENT", "UNPAUSE") == "OK"
        assert sum(reader.result() for reader in readers) < rounds * reads_per_job
    together(source, replica)


def test_a_voter_does_not_apply_a_backlog_of_slow_commands_in_one_iteration(start):
    source, voter, _ = voter_group(start)
    with source.client() as p, voter.client() as v, voter.client() as subscriber:
        fill_sets(p)
        together(source, voter)
        subscriber("SUBSCRIBE", "progress")
        assert v("CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
        for _ in range(20):
            p.pipeline([["ZRANGESTORE", "out", "za", 0, -1], ["PUBLISH", "progress", 1]])
        assert v.pipeline([["CONFIG", "RESETSTAT"], ["CLIENT", "UNPAUSE"]]) == ["OK", "OK"]
        assert [subscriber.read()[0] for _ in range(20)] == [b"message"] * 20
        assert stat(v, "total_writes_processed") > 6  # the subscriber gets one write per iteration


def test_in_a_cluster_with_io_threads_and_a_forkless_snapshot(start):
    node, = clusters.cluster(start, 1, config={"io-threads": 2, "snapshot-method": "forkless", "slice-delay": 1})
    with node.client() as c:
        fill_sets(c, "{a}")
        assert c("SUNIONSTORE", "{b}out", "{a}sa", "{a}sb").code == "CROSSSLOT"
        replies = c.pipeline([["BGSAVE"], ["ZREMRANGEBYRANK", "{a}za", 1, -1], ["SUNIONSTORE", "{a}out", "{a}sa", "{a}sb"]])
        assert (replies[1:], stat(c, "total_sliced_commands"), stat(c, "total_forced_reads")) == ([3 * SIZE - 1, UNITED], 2, 0)


def test_a_namespace_is_charged_for_the_results(start):
    server = namespaces.start_with(start, "big n:", config={"slice-delay": 1})
    with server.client() as c:
        fill_sets(c, "n:")
        assert c.pipeline([["COPY", "n:za", "n:copy"], ["ZREMRANGEBYRANK", "n:za", 1, -1]]) == [1, 3 * SIZE - 1]
        assert stat(c, "total_sliced_commands") == 2
        namespaces.check(c)


def test_cold_inputs(start):
    with start(tiers.ROOMY).client() as c:
        fill_sets(c)
        expected = at_once(c, "ZUNION", 2, "za", "zb")
        for command, reply in (("ZUNION 2 za zb", expected), ("ZREMRANGEBYRANK za 1 -1", 3 * SIZE - 1)):
            tiers.cool_all(c)
            assert c(*command.split()) == reply
        tiers.cool_all(c)
        assert (c("RESTORE", "copy", 0, c("DUMP", "zb")), c("ZCARD", "copy")) == ("OK", 3 * SIZE)
