# SPDX-License-Identifier: BSD-3-Clause
"""Module values that were recorded from Redis 8.8. Each line of redis_8_samples.jsonl has the writes that created the key `k`,
its DUMP payload in hexadecimal, and reads with their replies."""
import json
import pathlib

import pytest

from keel import keel_only
from resp import Error

SAMPLES = [json.loads(line) for line in pathlib.Path(__file__).with_name("redis_8_samples.jsonl").read_text().splitlines()]

pytestmark = [keel_only, pytest.mark.parametrize("sample", SAMPLES, ids=[sample["writes"][0][0] for sample in SAMPLES])]


def decoded(reply):
    if isinstance(reply, list):
        return [decoded(element) for element in reply]
    return reply.decode() if isinstance(reply, bytes) else reply


def assert_recorded_replies(c, sample):
    assert sample["reads"]
    for command, reply in sample["reads"]:
        assert decoded(c(*command)) == reply, command


def test_the_payload_gives_the_recorded_replies_also_after_saving(c, sample):
    assert c("RESTORE", "k", 0, bytes.fromhex(sample["dump"])) == "OK"
    assert_recorded_replies(c, sample)
    assert c("DEBUG", "RELOAD") == "OK"
    assert_recorded_replies(c, sample)


def test_the_writes_give_the_recorded_replies(c, sample):
    assert not [reply for reply in c.pipeline(sample["writes"]) if isinstance(reply, Error)]
    assert_recorded_replies(c, sample)
