# SPDX-License-Identifier: BSD-3-Clause
"""The settings and the memory use of Bloom and cuckoo filters."""
import pytest

from keel import SANITIZED, Error, info_of, keel_only

pytestmark = keel_only


def test_filters_keep_their_parameters_when_the_aof_is_loaded_with_other_settings(start):
    server = start({"appendonly": "yes", "bf-error-rate": "0.002", "bf-initial-size": 2, "bf-expansion-factor": 3,
                    "cf-initial-size": 4, "cf-bucket-size": 1, "cf-max-iterations": 7, "cf-expansion-factor": 4,
                    "cf-max-expansions": 2})
    with server.client() as c:
        assert c("BF.MADD", "b", 1, 2, 3) == [1, 1, 1]
        assert c("BF.DEBUG", "b")[2].endswith(b"capacity:6 size:1 ratio:0.0005")
        assert c("CF.INSERT", "c", "ITEMS", 1, 1, 1, 1, 1) == [1, 1, 1, 1, -1]
        assert c("CF.DEBUG", "c") == b"bktsize:1 buckets:4 items:4 deletes:0 filters:2 max_iterations:7 expansion:4"
        before = [c("DUMP", key) for key in "bc"]
        assert c("CONFIG", "SET", "bf-error-rate", "0.1", "bf-expansion-factor", 0, "cf-bucket-size", 9,
                 "cf-max-expansions", 1) == "OK"
        assert c("DEBUG", "LOADAOF") == "OK"
        assert [c("DUMP", key) for key in "bc"] == before


def test_the_field_order_of_valkeys_format(c):
    c("BF.INSERT", "k", "CAPACITY", 5, "ERROR", "0.25", "EXPANSION", 3, "SEED", "s" * 32, "ITEMS", "a")
    header = "07 816e5a2899f96dac01 0201 0203 04000000000000d03f 04000000000000e03f 0201"
    capacity_items_string = "0205 0201 05"
    assert c("DUMP", "k").startswith(bytes.fromhex(header + capacity_items_string))


def test_the_error_rate_must_be_a_probability(c):
    for value in ("0", "1", "nan", "x"):
        assert isinstance(c("CONFIG", "SET", "bf-error-rate", value), Error)


def test_a_reserved_filter_counts_against_maxmemory(start):
    with start({"maxmemory": "100mb"}).client() as c:
        assert c("CF.RESERVE", "a", 2**26) == "OK"
        assert c("MEMORY", "USAGE", "a") >= 2**26
        assert c("CF.RESERVE", "b", 2**26).code == "OOM"
        assert c("SET", "k", 1) == "OK"


@pytest.mark.skipif(SANITIZED, reason="a sanitizer touches the reserved pages")
def test_reserved_filters_together_fit_in_the_machine(start):
    with start({"save": '""'}).client() as c:
        too_many = int(info_of(c)["total_system_memory"]) // 2**30 + 1
        replies = [c("CF.RESERVE", key, 2**30) for key in range(too_many)]
        assert c("FLUSHALL") == "OK"
        assert "Insufficient memory" in replies[-1]
