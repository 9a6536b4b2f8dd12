# SPDX-License-Identifier: BSD-3-Clause
"""The example users of docs/guides/security.md can do their work, and can neither see nor change what belongs to others."""
import pathlib
import re

import pytest

from keel import ROOT, keel_only

pytestmark = keel_only
USERS = dict(re.findall(r"^user (\w+) (.*)$", pathlib.Path(ROOT, "docs/guides/security.md").read_text(), re.M))


@pytest.fixture(params=["app", "reports"])
def user(request, server, c):
    name = request.param
    assert c("ACL", "SETUSER", name, "reset", *USERS[name].split()) == "OK"
    with server.client(resp=3) as client:
        assert client("AUTH", name, re.search(r">(\S+)", USERS[name])[1]) == "OK"
        client.name = name
        yield client


def test_shared_state_and_other_key_names_are_out_of_reach(user):
    for command in ["KEYS *", "SCAN 0", "KEYRANGE any - +", "RANDOMKEY", "DBSIZE", "GET other",
                    "CLUSTER GETKEYSINSLOT 0 1", "PUBSUB CHANNELS"]:
        assert user(*command.split()).code == "NOPERM", command
    assert user.pipeline([["SELECT", 1], ["SET", "app:1", 1], ["GET", "app:1"]]) == ["OK", "OK", b"1"]
    for command in ["FUNCTION FLUSH", "FUNCTION LOAD x", "FUNCTION DELETE x", "FUNCTION DUMP", "SCRIPT FLUSH", "SCRIPT KILL",
                    "FLUSHALL", "MONITOR", "SLOWLOG GET", "HOTKEYS GET", "CLIENT LIST", "CONFIG GET *", "ACL LOG"]:
        assert str(user(*command.split())).startswith("NOPERM"), command


@pytest.mark.parametrize("options", [[], ["NOLOOP"]])
def test_broadcast_invalidations_follow_key_permissions(c, user, options):
    assert c("ACL", "SETUSER", user.name, "+client|tracking") == "OK"
    assert user("CLIENT", "TRACKING", "ON", "BCAST", *options) == "OK"
    c.pipeline([["SET", "other", 1], ["SELECT", 1], ["SET", "app:1", 1], ["SELECT", 0], ["SET", "app:1", 1]])
    assert user.read() == [b"invalidate", [b"app:1"]]
