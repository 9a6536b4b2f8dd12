# SPDX-License-Identifier: BSD-3-Clause
"""Replies and DUMP payloads that were recorded from Redis and Valkey with their modules. The first line of types_replies.jsonl
describes the records and their uses."""
import json
import pathlib
import re

import pytest

import aof
import played_peer
from keel import keel_only, plain_only
from resp import Error, to_bytes

pytestmark = [keel_only, plain_only]

HEADER, *RECORDS = map(json.loads, pathlib.Path(__file__).with_name("types_replies.jsonl").read_text().splitlines())
assert {record["use"] for record in RECORDS} == set(HEADER["use"]) == {"client", "follow", "load", "refused"}

# What the peers accept in place of the forms that they refused.
ACCEPTED_PATH = re.compile(rb'\$(\.[a-z]+|\[\d+\]|\["[^"\\]+"\])*')
ACCEPTED_SAMPLE = re.compile(rb"-?(0|[1-9]\d*)(\.\d+)?(e-?\d+)?")


def records(use):
    chosen = [record for record in RECORDS if record["use"] == use]
    return pytest.mark.parametrize("record", chosen, ids=[record["name"] for record in chosen])


def peer_of(record):
    return "Valkey" if record["peer"] == "Valkey" else "Redis"


def arguments(request):
    return [bytes.fromhex(argument["hex"]) if isinstance(argument, dict) else to_bytes(argument) for argument in request]


def writes(record):
    return [arguments(request) for request, _ in record["commands"]]


def as_recorded(reply):
    if isinstance(reply, Error):
        return {"error": str(reply)}
    if isinstance(reply, dict):
        return {"map": [as_recorded(list(pair)) for pair in reply.items()]}
    if isinstance(reply, list):
        return [as_recorded(element) for element in reply]
    try:
        return reply.decode() if isinstance(reply, bytes) else reply
    except UnicodeDecodeError:
        return {"hex": reply.hex()}


def assert_replies(server, record, part):
    with server.client(resp=record["resp"]) as c:
        for request, reply in record[part]:
            # As text, because in Python True == 1 == 1.0.
            assert json.dumps(as_recorded(c(*arguments(request)))) == json.dumps(reply), request


@records("client")
def test_a_client_gets_the_recorded_replies(server, record):
    assert_replies(server, record, "commands")
    assert_replies(server, record, "reads")


@records("load")
@pytest.mark.parametrize("reloads", [False, True], ids=["restored", "reloaded"])
def test_the_payloads_load(server, c, record, reloads):
    for key, payload in record["dumps"].items():
        assert c("RESTORE", key, 0, bytes.fromhex(payload)) == "OK"
    if reloads:
        assert c("DEBUG", "RELOAD") == "OK"
    assert_replies(server, record, "reads")


@records("follow")
def test_a_chain_of_replicas_and_their_aof_hold_the_data_of_the_peer(start, record):
    replica, second = played_peer.replicate(start, peer_of(record), writes(record))
    assert_replies(replica, record, "reads")
    assert_replies(second, record, "reads")
    assert_replies(replica.restart(), record, "reads")


@records("follow")
def test_the_aof_of_the_peer_gives_its_data(start, record):
    assert_replies(played_peer.load_aof(start, played_peer.empty_snapshot(peer_of(record)), writes(record)), record, "reads")


@records("refused")
def test_keel_propagates_only_what_the_peer_accepts(start, record):
    server = aof.log_of(start)
    with server.client() as c:
        assert not [reply for reply in c.pipeline(writes(record)) if isinstance(reply, Error)]
    refused = [(arguments(request), reply["error"]) for request, reply in record["commands"] if isinstance(reply, dict)]
    unsupported = {request[0] for request, error in refused if re.search("unknown command|not supported|bad object type", error)}
    stream = played_peer.propagated(server)
    for command in stream:
        name = command[0].upper()
        assert command not in [request for request, _ in refused] and name not in unsupported and b"FPHA" not in command
        assert not name.startswith(b"JSON.") or ACCEPTED_PATH.fullmatch(command[2]), command
        assert name != b"TS.ADD" or ACCEPTED_SAMPLE.fullmatch(command[3]), command
    assert aof.digest(played_peer.load_aof(start, played_peer.empty_snapshot(peer_of(record)), stream)) == aof.digest(server)
