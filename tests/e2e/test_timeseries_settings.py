# SPDX-License-Identifier: BSD-3-Clause
"""The ts-* settings, as TS.INFO shows them."""
from clusters import start_node
from keel import Error, keel_only, wait_for

pytestmark = keel_only


def info(c, key, *names):
    reply = c("TS.INFO", key)
    return [reply[reply.index(name) + 1] for name in names]


def test_defaults_apply_to_new_series(c):
    assert c("CONFIG", "SET", "ts-retention-policy", 500, "ts-chunk-size-bytes", 64, "ts-duplicate-policy", "LAST",
             "ts-ignore-max-time-diff", 5, "ts-ignore-max-val-diff", "0.5") == "OK"
    assert [c("TS.ADD", "k", time, value) for time, value in [(1, 1), (6, "1.5"), (7, 1), (8, 2)]] == [1, 1, 7, 8]
    assert info(c, "k", "retentionTime", "chunkSize", "duplicatePolicy", "totalSamples") == [500, 64, "last", 3]


def test_compaction_policy_accepts_every_aggregator(c):
    names = "min max sum avg count first last range std.p std.s var.p var.s twa countnan countall".upper().split()
    policy = ";".join(name + ":1M:2h" for name in names)
    assert c("CONFIG", "SET", "ts-compaction-policy", policy, "ts-encoding", "uncompressed") == "OK"
    c("TS.ADD", "k", 1, 1)
    assert info(c, "k", "rules") == [[[b"k_%s_60000" % name.encode(), 60000, name, 0] for name in names]]
    assert info(c, "k_AVG_60000", "sourceKey", "retentionTime", "chunkType") == [b"k", 7200000, "uncompressed"]
    c("DEL", "k")
    assert info(c, "k_AVG_60000", "sourceKey") == [None]


def test_compaction_policy_stays_within_the_slot(start):
    with start_node(start).client() as c:
        c("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        c("CONFIG", "SET", "ts-compaction-policy", "max:1s:0s")
        wait_for(lambda: c("TS.ADD", "plain", 1, 1) == 1, what="the cluster")
        c("TS.ADD", "{tagged}", 1, 1)
        assert sorted(c("KEYS", "*")) == [b"plain", b"{tagged}", b"{tagged}_MAX_1000"]
        assert c("TS.CREATERULE", "plain", "{tagged}", "AGGREGATION", "max", 10).code == "CROSSSLOT"


def test_invalid_values_are_refused(c):
    policies = ["max", "max:1s", "max:0s:1s", "median:1s:1s", "max:1:1", "max:1s:1s:1s:1s", "max:999999999999d:1s"]
    others = [("ts-chunk-size-bytes", 50), ("ts-ignore-max-val-diff", -1), ("ts-ignore-max-val-diff", "nan")]
    for setting in [("ts-compaction-policy", policy) for policy in policies] + others:
        assert isinstance(c("CONFIG", "SET", *setting), Error), setting
