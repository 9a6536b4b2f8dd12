# SPDX-License-Identifier: BSD-3-Clause
"""INFO keysizes: how many keys have values of which size."""
import time

from keel import PATIENCE, keel_only, wait_for

pytestmark = keel_only


def section(c, *words):
    """The fields of the section, without the age; None if the text has no such section."""
    text = c("INFO", *words).decode()
    if "# Keysizes\r\n" not in text:
        return None
    lines = text.split("# Keysizes\r\n")[1].split("\r\n\r\n")[0].split()
    return dict(line.split(":") for line in lines if not line.startswith("keysizes_age"))


def test_sizes_of_all_types(c):
    assert section(c, "keysizes") == {}
    c("SET", "empty", "")
    c("SET", "number", "12345")
    c("SET", "a", "x" * 1500)
    c("SET", "b", "x" * 100000)
    c("RPUSH", "l", "a", "b", "c")
    c("SADD", "s1", "1")
    c("SADD", "s2", "1", "2", "3", "4")
    c("ZADD", "z", "1", "a", "2", "b")
    c("HSET", "h", *"a1b2c3d4e5")
    c("XADD", "st", "1-1", "f", "v")
    c("SELECT", "3")
    c("SETBIT", "bits", "3000", "1")
    expected = {
        "db0_distrib_strings_sizes": "0=1,4=1,1K=1,64K=1",
        "db0_distrib_lists_items": "2=1",
        "db0_distrib_sets_items": "1=1,4=1",
        "db0_distrib_zsets_items": "2=1",
        "db0_distrib_hashes_items": "4=1",
        "db3_distrib_strings_sizes": "256=1",
    }
    for words in ([], ["keysizes"], ["all"], ["everything"], ["default"], ["KeySizes", "server"]):
        assert section(c, *words) == expected, words
    assert section(c, "keyspace") is None


def test_a_small_data_set_is_counted_for_each_answer(c):
    for size in range(1, 200):
        c("APPEND", "k", "x")
        assert section(c, "keysizes") == {"db0_distrib_strings_sizes": "%d=1" % (1 << size.bit_length() - 1)}


def test_a_large_data_set_is_counted_meanwhile(server, c):
    keys = 1_000_000 // PATIENCE
    c("DEBUG", "POPULATE", keys, "key", "40")
    started = time.monotonic()
    c("INFO", "keysizes")
    wait_for(lambda: section(c, "keysizes") == {"db0_distrib_strings_sizes": "32=%d" % keys}, 5)
    age = int(server.info("keysizes")["keysizes_age_seconds"])
    assert age <= time.monotonic() - started + 3 * PATIENCE
    # Nothing asks: nothing is counted.
    c("FLUSHALL")
    wait_for(lambda: section(c, "keysizes") == {}, 5)
