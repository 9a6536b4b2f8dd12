# SPDX-License-Identifier: BSD-3-Clause
"""Keys that a command reaches without declaring them: which selector counts, and how a denial is reported."""
import pytest

import test_audit_log
from keel import info_of, keel_only
from levels import code
from model_store import BAD, BEHIND, start_store
from played_connector import store_line
from slicing import HOLD_US, set_delay, stat, wait_for_blocked
from test_key_rights import as_dict

pytestmark = keel_only

DATA = """TS.ADD other:t 1 1 LABELS a 1; TS.ADD app:t 1 1 LABELS a 1; RPUSH app:list 1;
    TS.CREATE app:raw; TS.CREATE app:hour; TS.CREATE other:day; TS.CREATE app:month LABELS b 1;
    TS.CREATERULE app:raw app:hour AGGREGATION sum 10; TS.CREATERULE app:hour other:day AGGREGATION sum 100;
    TS.CREATERULE other:day app:month AGGREGATION sum 1000; TS.ADD app:raw 1 1"""
# The request, and the object of its denial.
DENIED = {
    "TS.MGET FILTER a=1": "other:t",
    "TS.MRANGE - + FILTER a=1": "other:t",
    "TS.MREVRANGE - + FILTER a=1 GROUPBY a REDUCE sum": "other:t",
    "SORT app:list BY w:*": "*",
    "SORT_RO app:list GET w:*": "*",
    "TS.ADD app:raw 5000 1": "other:day",
    "TS.MADD app:t 2 2 app:raw 5000 1": "other:day",
    "TS.INCRBY app:hour 1": "other:day",
    "TS.DECRBY app:raw 1": "other:day",
    "TS.DEL app:raw 0 10": "other:day",
    "TS.GET app:month LATEST": "other:day",
    "TS.RANGE app:month - + LATEST": "other:day",
    "TS.NRANGE 1 app:month - + LATEST": "other:day",
    "TS.MGET LATEST FILTER b=1": "other:day",
    "TS.ADD exact 1 1": "exact_SUM_10",
}
MANY_SERIES = "for i = 1, 3000 do redis.call('ts.create', 'app:' .. i, 'labels', 'a', 1) end"
RULES = ["+@all", "~app:*", "~exact", "(+exists ~*)"]


def run(client, text):
    return client.pipeline(map(str.split, text.split(";")))


def login(server, *rules):
    with server.client() as admin:
        assert admin("ACL", "SETUSER", "app", "reset", "on", "nopass", *rules) == "OK"
    user = server.client()
    server.at_end(user.close)
    assert user("AUTH", "app", "any") == "OK"
    return user


def take_denials(admin):
    entries = [as_dict(entry) for entry in admin("ACL", "LOG")]
    admin("ACL", "LOG", "RESET")
    return [(entry["count"], *(entry[name].decode() for name in ("reason", "context", "object", "username"))) for entry in entries]


def send_by(via, user, arguments):
    if via == "exec":
        return user.pipeline([["MULTI"], arguments, ["EXEC"]])[2][0]
    return user("EVAL", "return redis.pcall(unpack(ARGV))", 0, *arguments) if via else user(*arguments)


@pytest.mark.parametrize("audited", ["-@all", "+@timeseries +@dangerous"])
@pytest.mark.parametrize("via, context", [(None, "toplevel"), ("exec", "multi"), ("script", "lua")])
def test_a_denial_changes_nothing_and_is_reported_once(start, via, context, audited):
    server = start({"audit-file": test_audit_log.FILE, "audit-commands": f'"{audited}"'})
    user = login(server, *RULES)
    with server.client() as admin:
        run(admin, DATA + "; CONFIG SET ts-compaction-policy sum:10m:0s")
        digest = admin("DEBUG", "DIGEST")
        for request, name in DENIED.items():
            reply = send_by(via, user, request.split())
            assert code(reply) == "NOPERM" or (request.startswith("SORT") and "insufficient ACL" in reply), request
            assert take_denials(admin) == [(1, "key", context, name, "app")], request
        assert info_of(admin)["acl_access_denied_key"] == str(len(DENIED)) and admin("DEBUG", "DIGEST") == digest
    lines = [line for line in test_audit_log.shut_down(server) if line.get("user") == "app"]
    assert test_audit_log.select(lines, "command", "via", "outcome", "reason", "object") == [
        (request.split()[0].lower(), via, "denied", "key", name) for request, name in DENIED.items()]


def test_any_selector_that_permits_the_request_counts(server, c):
    run(c, DATA + "; CONFIG SET ts-compaction-policy sum:10m:0s; ACL LOG RESET")
    user = login(server, *RULES, "(+@timeseries +sort +sort_ro ~*)")
    assert [request for request in DENIED if code(user(*request.split())) in ("NOPERM", "ERR")] == []
    assert take_denials(c) == []


def test_rules_need_writing_downstream_and_reading_upstream(server, c):
    run(c, DATA)
    requests = "TS.ADD app:raw 2 1 ON_DUPLICATE LAST; TS.GET app:month LATEST; TS.GET app:month"
    for rule, denied in [("%R~other:*", [True, False, False]), ("%W~other:*", [False, True, False])]:
        assert [code(reply) == "NOPERM" for reply in run(login(server, *RULES, rule), requests)] == denied
    c("DEL", "other:day")
    assert run(login(server, *RULES), requests) == [2, [], []]


def test_listings_are_filtered_without_a_denial(server, c):
    run(c, DATA + "; ACL LOG RESET")
    assert login(server, *RULES)("TS.QUERYINDEX", "a=1") == [b"app:t"] and take_denials(c) == []


def test_a_denial_in_a_later_slice_is_reported_once(start):
    server = start({"audit-file": test_audit_log.FILE, "audit-commands": "+@timeseries"})
    user = login(server, *RULES)
    with server.client() as admin:
        admin("EVAL", MANY_SERIES, 0)
        admin("TS.CREATE", "other:t", "LABELS", "a", 2)
        set_delay(admin, 1000)
        assert user("TS.MGET", "FILTER", "a=(1,2)").code == "NOPERM"
        assert stat(admin, "total_sliced_commands") == 1
        assert take_denials(admin) == [(1, "key", "toplevel", "other:t", "app")]
    lines = [line for line in test_audit_log.shut_down(server) if line.get("user") == "app"]
    assert test_audit_log.select(lines, "command", "outcome", "object") == [("ts.mget", "denied", "other:t")]


def test_a_sliced_command_keeps_its_permissions(server, c):
    user = login(server, *RULES)
    c("EVAL", MANY_SERIES, 0)
    set_delay(c, HOLD_US)
    user.send("TS.QUERYINDEX", "a=1")
    wait_for_blocked(c, 1)
    assert c("ACL", "SETUSER", "app", "resetkeys", "clearselectors") == "OK"
    set_delay(c, 0)
    assert len(user.read()) == 3000 and user("TS.QUERYINDEX", "a=1") == []


def test_pending_writes_of_a_store(start):
    store = start_store(start, BEHIND)
    assert store("MSET", "s:team:1", BAD, "s:other", BAD) == "OK" and store.sync() == 2
    user = login(store.server, "+@all", "~s:team:*", "(+exists ~*)")
    assert [key for key, _ in user("STORE", "FAILED", "s", "COUNT", 1)] == [b"s:team:1"]
    for request, name in [("DISCARD s s:team:1 s:other", "s:other"), ("RETRY s s:other", "s:other"), ("TAKEOVER s DROP", "s:*")]:
        assert user("STORE", *request.split()).code == "NOPERM"
        assert take_denials(store) == [(1, "key", "toplevel", name, "app")]
    assert len(store("STORE", "FAILED", "s")) == 2
    assert user("STORE", "RETRY", "s") == 1 and store.sync() == 2
    assert user("STORE", "DISCARD", "s", "s:team:1") == 1 and store.sync() == 1
    assert login(store.server, "+store", "~s:*")("STORE", "TAKEOVER", "s", "KEEP").code == "ERR"  # it has the fence


def test_a_store_belongs_to_its_database(start):
    server = start({"backing-store": [store_line("near"), store_line("far", "db 1")]})
    user = login(server, "+@all", "~*", "db=0")
    assert run(user, "STORE NEXT near; STORE INVALIDATE near") == [[], 0]
    assert {reply.code for reply in run(user, "STORE NEXT far; STORE INVALIDATE far")} == {"NOPERM"}
    with server.client() as admin:
        assert take_denials(admin) == [(2, "database", "toplevel", "1", "app")]
