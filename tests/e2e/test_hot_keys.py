# SPDX-License-Identifier: BSD-3-Clause
"""HOTKEYS: which keys take the server's time and the network's bytes."""
import pytest

from clusters import cluster, slot_of
from keel import keel_only, plain_only, wait_for
from resp import Error

pytestmark = keel_only

BOTH = ("HOTKEYS", "START", "METRICS", "2", "CPU", "NET")


@pytest.fixture(autouse=True)
def _stopped(c):
    c("HOTKEYS", "STOP")
    c("HOTKEYS", "RESET")


def figures(c):
    """HOTKEYS GET as a dict, its lists of keys as dicts."""
    (fields,) = c("HOTKEYS", "GET")
    out = {name.decode(): value for name, value in zip(fields[::2], fields[1::2])}
    for name in ("by-cpu-time-us", "by-net-bytes"):
        if name in out:
            out[name] = dict(zip(out[name][::2], out[name][1::2]))
    return out


def test_from_start_to_reset(c):
    assert c("HOTKEYS", "GET") is None and c("HOTKEYS", "STOP") is None and c("HOTKEYS", "RESET") == "OK"
    assert c(*BOTH) == "OK"
    assert c(*BOTH) == Error("ERR hotkey tracking session already in progress")
    assert c("HOTKEYS", "RESET") == Error("ERR hotkey tracking session in progress, stop tracking first")
    c("SET", "k", "v")
    assert figures(c)["tracking-active"] == 1
    assert c("HOTKEYS", "STOP") == "OK" and c("HOTKEYS", "STOP") is None
    c("SET", "later", "v")
    stopped = figures(c)
    assert stopped["tracking-active"] == 0 and list(stopped["by-net-bytes"]) == [b"k"]
    assert figures(c)["collection-duration-ms"] == stopped["collection-duration-ms"]
    assert c("HOTKEYS", "RESET") == "OK" and c("HOTKEYS", "GET") is None


def test_bytes_of_requests_and_replies(c):
    c(*BOTH)
    c("SET", "k", "x" * 100)
    c("GET", "k")
    request = len(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100\r\n\r\n") + 100 + len(b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n")
    reply = len(b"+OK\r\n") + len(b"$100\r\n\r\n") + 100
    c("PING", "has no key")
    found = figures(c)
    assert found["by-net-bytes"] == {b"k": request + reply}
    assert found["total-net-bytes"] == found["net-bytes-all-commands-all-slots"] == request + reply
    assert found["sample-ratio"] == 1 and found["selected-slots"] == [[0, 16383]]


def test_time_is_shared_by_the_keys_of_a_command(c):
    c("SADD", "large", *range(20000))
    c("SET", "small", "v")
    c("HOTKEYS", "START", "METRICS", "1", "CPU", "COUNT", "2")
    for _ in range(20):
        c("SINTERCARD", "2", "large", "large")
        c("GET", "small")
        c("GET", "other")
    found = figures(c)
    assert list(found["by-cpu-time-us"])[0] == b"large" and len(found["by-cpu-time-us"]) <= 2
    assert 0 < found["by-cpu-time-us"][b"large"] <= found["all-commands-all-slots-us"]
    assert "by-net-bytes" not in found and "total-net-bytes" not in found and found["total-cpu-time-user-ms"] >= 0


def test_transactions_count_by_command_and_scripts_as_a_whole(c):
    c("HOTKEYS", "START", "METRICS", "1", "NET")
    c.pipeline([["MULTI"], ["SET", "a", "1"], ["SET", "b", "1"], ["EXEC"]])
    c("EVAL", "redis.call('SET', KEYS[1], 1) return redis.call('SET', 'hidden', 1)", "1", "named")
    assert set(figures(c)["by-net-bytes"]) == {b"a", b"b", b"named"}


def test_it_stops_when_its_time_is_over(c, time_limit):
    c(*BOTH, "DURATION", "3")
    assert figures(c)["tracking-active"] == 1
    wait_for(lambda: figures(c)["tracking-active"] == 0, 5)
    assert 3000 <= figures(c)["collection-duration-ms"]
    time_limit(figures(c)["collection-duration-ms"] / 1000, 5, "a collection of 3 s")
    assert c(*BOTH) == "OK"


def test_a_sample_stands_for_all(c):
    c("HOTKEYS", "START", "METRICS", "1", "NET", "SAMPLE", "4")
    c.pipeline([["GET", "k"]] * 4000)
    found = figures(c)
    everything = found["net-bytes-all-commands-all-slots"]
    assert everything * 0.8 < found["by-net-bytes"][b"k"] < everything * 1.2
    assert found["sample-ratio"] == 4


@pytest.mark.parametrize("words, error", [
    (["COUNT", "3"], "METRICS parameter is required"),
    (["METRICS", "3", "CPU"], "METRICS count must be > 0 and <= 2"),
    (["METRICS", "two", "CPU"], "METRICS count must be > 0 and <= 2"),
    (["METRICS", "2", "CPU"], "METRICS count does not match number of metric types provided"),
    (["METRICS", "1", "DISK"], "METRICS no valid metrics passed. Supported: CPU|NET"),
    (["METRICS", "2", "CPU", "CPU"], "METRICS CPU defined more than once!"),
    (["METRICS", "1", "CPU", "COUNT", "65"], "COUNT must be between 1 and 64"),
    (["METRICS", "1", "CPU", "DURATION", "-1"], "DURATION must be between 0 and 1000000"),
    (["METRICS", "1", "CPU", "SAMPLE", "0"], "SAMPLE ratio must be positive"),
    (["METRICS", "1", "CPU", "SLOTS", "1", "1"], "SLOTS parameter cannot be used in non-cluster mode"),
    (["METRICS", "1", "CPU", "NET"], "syntax error"),
    (["METRICS", "1", "CPU", "COUNT"], "syntax error"),
])
def test_refusals_start_nothing(c, words, error):
    assert c("HOTKEYS", "START", *words) == Error("ERR " + error)
    assert c("HOTKEYS", "GET") is None


def test_the_slow_log_keeps_its_own_threshold(c):
    c("SLOWLOG", "RESET")
    c(*BOTH)
    c("SET", "k", "v")
    assert c("SLOWLOG", "LEN") == 0


@plain_only
def test_slots_select_the_keys_in_cluster_mode(start):
    slot = slot_of("b")
    with cluster(start, 2)[0].client() as c:
        for words, text in {
            (0,): "SLOTS count must be between 1 and 16384",
            (3, 1): "not enough slot numbers provided",
            (1, 16384): "Invalid or out of range slot",
            (2, 1, 1): "duplicate slot number",
            (1, 16000): "slot 16000 not handled by this node",
            (1, 1, "SLOTS", 1, 2): "SLOTS parameter already specified",
        }.items():
            assert c(*BOTH, "SLOTS", *words) == Error("ERR " + text)
        assert c(*BOTH, "SLOTS", 4, slot, 5, 1, 2) == "OK"
        assert c.pipeline([["GET", "b"], ["GET", "f"], ["HOTKEYS", "STOP"]]) == [None, None, "OK"]
        got = figures(c)
        assert got["selected-slots"] == [[1, 2], [5], [slot]] and got["by-net-bytes"] == {b"b": 25}
        assert (got["net-bytes-all-commands-selected-slots"], got["net-bytes-all-commands-all-slots"]) == (25, 50)
        assert c(*BOTH, "SAMPLE", 2, "SLOTS", 1, slot) == "OK"
        assert {"sampled-commands-selected-slots-us", "net-bytes-sampled-commands-selected-slots"} <= set(figures(c))
        assert c.pipeline([["HOTKEYS", "STOP"], BOTH]) == ["OK", "OK"]
        assert figures(c)["selected-slots"] == [[0, 8191]]
