# SPDX-License-Identifier: BSD-3-Clause
"""Every restricting state with every origin of a request, also when the state begins after it was queued or blocked.

STATES is the table of expectations, and a peer runs the same table as a control. admission_states.py produces the states.
admission_origins.py has the requests, and explains their tags.

A rule is (tags, outcome). The first rule whose tags a request has applies; without one, the request runs. The outcomes:

    RUNS                the expected reply; a write has changed its key
    "OOM"               that error, before the command, script or transaction has started
    "OOM inside"        that error from redis.call, or as an element of EXEC's reply
    "waits, ..."        no reply while the state lasts, and then the rest
    Differs(...)        keel deliberately differs from the control
    Excluded(reason)    the combination cannot exist

Invariant: a write has changed its key if and only if it runs. Otherwise its outcome ends with ", applied" or ", not applied".

OWN_WRITES is a second table, for the writes that the server makes outside a client's command (server/core/own_write_rules.h).
admission_own_writes.py causes and observes them. A write that a state stops must happen once the state has ended.
"""
import contextlib
import pathlib
import re
import time
from typing import Callable, NamedTuple

import pytest

import admission_own_writes as own
import admission_states as states
import aof
import peers
from admission_origins import LIBRARY, RUNS, STORED, TAG, client_requests, stream_requests
from admission_states import Site
from group import together
from keel import ROOT, free_port, keel_only, plain_only, wait_for
from resp import encode
from site_harness import start_site

pytestmark = [keel_only, plain_only]
REPLAYED_KEYS = 15  # a command writes 1 key, a transaction 2, a legacy script 4, and a script with a shebang 8


class Differs(NamedTuple):
    keel: object
    control: object
    reason: str


class Excluded(NamedTuple):
    reason: str


class State(NamedTuple):
    restrict: Callable
    rules: list
    stream: object                 # the outcome of writes from a primary
    replay: object                 # the settings that begin the state before the AOF is loaded, or Excluded
    replayed_keys: object = REPLAYED_KEYS
    config: dict = {}
    topology: Callable = states.single
    replica_topology: Callable = states.pair
    greeting: list = []            # the first command of each client
    control: str = "redis-8.0"     # None if no peer has the state. Redis 8.8 runs queued commands whose keys were revoked
    allows_reads: bool = False     # the keys of waiting writes are also compared while the state lasts


WAITS = "waits, " + RUNS
WRITE_IN_READ_ONLY_SCRIPT = "ERR read-only script inside"
READ_ONLY_SCRIPTS = [("no-writes write", WRITE_IN_READ_ONLY_SCRIPT), ("ro write", WRITE_IN_READ_ONLY_SCRIPT)]
DEMOTED = [("blocked", "UNBLOCKED")]
NOT_AT_STARTUP = Excluded("the state begins only after the AOF is loaded")
NO_LINK = Excluded("the replica has no link to its primary")
SLOT_OF_A_PRIMARY = Excluded("a state of a primary. `cluster replica` has the stream for slots that the server does not own")
LOSES_ALL_BUT_COMMANDS = Differs(REPLAYED_KEYS, 1, "Redis applies the default user's ACL to the AOF's transactions and scripts")
LOSES_SCRIPTS = Differs(REPLAYED_KEYS, 3, "Redis refuses the AOF's scripts")
CLUSTER = {"cluster-enabled": "yes"}
STALE = {"replica-serve-stale-data": "no"}
AUDITED = {"audit-file": "audit.log", "audit-on-error": "refuse",
           "audit-commands": '"+get +incr +blpop +blmove +xread +xreadgroup +dbsize"'}


def refuses_writes(code):
    """A script with a shebang is refused for what it may do, and a legacy script at its first write."""
    return [*READ_ONLY_SCRIPTS, ("may-write", code), ("legacy write", code + " inside"), ("write", code)]


def defers_writes():
    return [*READ_ONLY_SCRIPTS, ("ro", RUNS), ("may-write", WAITS), ("legacy", WAITS), ("write", WAITS)]


def redirects(code):
    return [("hidden-key", "ERR non-local inside"), ("", code)]


def refuses_stale_data():
    """EXEC does not look at the flags of a legacy script. With allow-stale a script starts, but may not access keys."""
    return [("plain legacy", "MASTERDOWN"), ("legacy", "MASTERDOWN inside"), ("allow-stale", "ERR stale inside"), ("", "MASTERDOWN")]


def default_user(rules):
    return {"user": [*states.USERS, "default on nopass ~* &* +@all " + rules]}


def queued_at_maxmemory(control):
    return Differs("OOM", control, "queued commands need memory too; Redis 7.0 also refuses them")


def queued_while_down(control):
    return Differs("CLUSTERDOWN", control, "Redis checks only the flags of EXEC itself, and so writes while the cluster is down")


STATES = {
    "unrestricted": State(states.unrestricted, READ_ONLY_SCRIPTS, stream=RUNS, replay={}),

    # ---- A connection or its user
    "unauthenticated": State(
        states.unauthenticated,
        [("queued", Excluded("only RESET ends an authentication, and it discards the transaction")),
         ("blocked", Excluded("a blocked client cannot run RESET")), ("", "NOAUTH")],
        stream=RUNS, replay={"requirepass": "secret"}),
    "user deleted": State(
        states.user_deleted,
        [("blocked write", Differs("closed", "closed, applied", "Redis serves the client before it closes the connection")),
         ("", "closed")],
        stream=Excluded("the stream has no user, and the default user cannot be deleted"), replay=default_user("off")),
    "commands revoked": State(
        states.acl_rules("-@read", "-@write"),
        [("script", "NOPERM inside"), ("queued", "NOPERM inside"), ("", "NOPERM")],
        stream=RUNS, replay=default_user("-@all"), replayed_keys=LOSES_ALL_BUT_COMMANDS),
    "keys revoked": State(
        states.acl_rules("resetkeys"),
        [("hidden-key", "NOPERM inside"), ("queued", "NOPERM inside"), ("", "NOPERM")],
        stream=RUNS, replay=default_user("resetkeys"), replayed_keys=LOSES_ALL_BUT_COMMANDS),
    "keys made read-only": State(
        states.acl_rules("resetkeys", "%R~*"),
        [("command read", RUNS), ("xreadgroup", RUNS), ("ro read", RUNS), ("hidden-key read", RUNS),
         ("ro", "NOPERM inside"), ("hidden-key", "NOPERM inside"), ("queued", "NOPERM inside"), ("", "NOPERM")],
        stream=RUNS, replay=default_user("resetkeys %R~*"), replayed_keys=LOSES_ALL_BUT_COMMANDS),
    "subscribed": State(
        states.subscribed,
        [("queued", Excluded("SUBSCRIBE would be queued too")), ("blocked", Excluded("a blocked client cannot run SUBSCRIBE")),
         ("", "ERR subscribed")],
        stream=Excluded("a primary does not subscribe"), replay=Excluded("an AOF has no SUBSCRIBE")),

    # ---- Memory and disk
    "maxmemory": State(
        states.setting("maxmemory", 1, 0),
        [("multi allow-oom", queued_at_maxmemory(RUNS)), ("allow-oom", RUNS), ("may-write", "OOM"),
         ("multi read", queued_at_maxmemory(RUNS)),
         ("multi no-writes", queued_at_maxmemory(WRITE_IN_READ_ONLY_SCRIPT)), ("multi ro", queued_at_maxmemory(WRITE_IN_READ_ONLY_SCRIPT)),
         ("multi legacy", queued_at_maxmemory("OOM inside")), ("blpop", RUNS), ("xreadgroup", RUNS),
         *READ_ONLY_SCRIPTS, ("legacy write", "OOM inside"), ("write", "OOM")],
        stream=RUNS, replay={"maxmemory": 1}),
    "failed snapshot": State(states.failed_snapshot, refuses_writes("MISCONF"), stream=RUNS, replay=NOT_AT_STARTUP),
    "failed AOF": State(states.failed_aof, refuses_writes("MISCONF"), stream=RUNS, replay=NOT_AT_STARTUP, config={"appendonly": "yes"}),
    "failed audit log": State(
        states.failed_audit_log, [*READ_ONLY_SCRIPTS, ("script", "MISCONF inside"), ("", "MISCONF")],
        stream=RUNS, replay=NOT_AT_STARTUP, config=AUDITED, control=None),

    # ---- Replication
    "read-only replica": State(states.replica, DEMOTED + refuses_writes("READONLY"), stream=RUNS, replay={"replicaof": None}),
    "stale replica": State(
        states.replica, [*DEMOTED, ("may-write", "READONLY"), ("command write", "READONLY"), *refuses_stale_data()],
        stream=NO_LINK, replay={"replicaof": None, **STALE}, replayed_keys=LOSES_SCRIPTS, config=STALE),
    "stale writable replica": State(
        states.replica, DEMOTED + refuses_stale_data(),
        stream=NO_LINK, replay={"replicaof": None, "replica-read-only": "no", **STALE}, replayed_keys=LOSES_SCRIPTS,
        config={"replica-read-only": "no", **STALE}),
    "redirecting replica": State(
        states.replica,
        [("may-write", "REDIRECT"), ("command", "REDIRECT"), ("ro", "REDIRECT"),
         ("no-writes write", WRITE_IN_READ_ONLY_SCRIPT), ("legacy write", "READONLY inside")],
        stream=Excluded("a primary does not send CLIENT CAPA"), replay=Excluded("an AOF has no CLIENT CAPA"),
        greeting=["CLIENT", "CAPA", "redirect"], control="valkey-9.1"),
    "too few replicas": State(
        states.setting("min-replicas-to-write", 1, 0), refuses_writes("NOREPLICAS"),
        stream=RUNS, replay={"min-replicas-to-write": 1}, replayed_keys=LOSES_SCRIPTS),
    "too few Sentinels": State(
        states.setting("min-sentinels-to-write", 1, 0), refuses_writes("NOREPLICAS"),
        stream=RUNS, replay={"min-sentinels-to-write": 1}, control=None),
    "no quorum": State(
        states.no_quorum, [("blocked", "NOREPLICAS"), *refuses_writes("NOREPLICAS")],
        stream=Excluded("a state of a primary"), replay={"consistency-voters": 3}, topology=states.voters, control=None),

    # ---- The server is occupied
    "writes paused": State(states.writes_paused, defers_writes(), stream=WAITS, replay=NOT_AT_STARTUP, allows_reads=True),
    "all paused": State(
        states.all_paused, [*[(tags, "waits, " + outcome) for tags, outcome in READ_ONLY_SCRIPTS], ("", WAITS)],
        stream=WAITS, replay=NOT_AT_STARTUP),
    "loading": State(
        states.loading, [("xreadgroup", "LOADING"), ("blocked", WAITS), ("", "LOADING")],  # XREADGROUP resumes when its key is deleted
        stream=WAITS, replay=Excluded("every replay is in this state"), config={"replica-read-only": "no"}, topology=states.pair),
    "busy script": State(states.busy_script, [("blocked", WAITS), ("", "BUSY")], stream=WAITS, replay=NOT_AT_STARTUP),
    "keys locked by MIGRATE": State(
        states.keys_in_flight,
        [*[(command, Excluded("the write that wakes it would wait for the same key")) for command in ("blpop", "xread", "xreadgroup")],
         *defers_writes()],
        stream=Excluded("on a replica, MIGRATE blocks the server and locks nothing"), replay=NOT_AT_STARTUP, control=None,
        allows_reads=True),

    # ---- Cluster
    "slot migrating": State(
        states.slot_migrating, READ_ONLY_SCRIPTS, stream=SLOT_OF_A_PRIMARY, replay=NOT_AT_STARTUP, topology=states.two_shards),
    "keys migrated": State(
        states.keys_migrated, [("xreadgroup", "ASK"), ("blocked", "waits, MOVED"), *redirects("ASK")],
        stream=SLOT_OF_A_PRIMARY, replay=NOT_AT_STARTUP, topology=states.two_shards),
    "slot moved": State(states.slot_moved, redirects("MOVED"), stream=SLOT_OF_A_PRIMARY, replay=CLUSTER, topology=states.two_shards),
    "slot importing": State(
        states.slot_importing, [("xreadgroup", "MOVED"), ("blocked", "waits, MOVED"), *redirects("MOVED")],
        stream=SLOT_OF_A_PRIMARY, replay=NOT_AT_STARTUP, topology=states.two_shards),
    "slot handover": State(
        states.slot_handover, [(tags, "waits, " + outcome) for tags, outcome in redirects("MOVED")],
        stream=SLOT_OF_A_PRIMARY, replay=NOT_AT_STARTUP, topology=states.two_shards, control=None),
    "cluster replica": State(
        states.cluster_replica,
        [*DEMOTED, *READ_ONLY_SCRIPTS, ("may-write hidden-key", "READONLY"), ("may-write", "MOVED"),
         ("legacy write", "READONLY inside"), ("write", "MOVED")],
        stream=RUNS, replay=Excluded("`slot moved` replays into slots that the server does not own"),
        topology=states.shard_with_replica, replica_topology=states.replica_in_shard, greeting=["READONLY"]),
    "cluster down": State(
        states.cluster_down, [("hidden-key", "ERR cluster down inside"), ("", "CLUSTERDOWN")],
        stream=RUNS, replay=CLUSTER, topology=states.one_shard, replica_topology=states.replica_in_shard),
    "cluster down, reads allowed": State(
        states.cluster_down,
        [("blocked", "CLUSTERDOWN"), *READ_ONLY_SCRIPTS,
         ("hidden-key read", RUNS), ("hidden-key", "ERR cluster down inside"), ("legacy write", "ERR cluster down inside"),
         ("queued may-write read", queued_while_down(RUNS)), ("queued may-write", queued_while_down("ERR cluster down inside")),
         ("queued write", queued_while_down(RUNS)), ("may-write", "CLUSTERDOWN"), ("write", "CLUSTERDOWN")],
        stream=RUNS, replay={**CLUSTER, "cluster-allow-reads-when-down": "yes"}, config={"cluster-allow-reads-when-down": "yes"},
        topology=states.one_shard, replica_topology=states.replica_in_shard),
}


def rule_for(state, request):
    return next((rule for rule in state.rules if set(rule[0].split()) <= request.tags), ("", RUNS))


def expected_of(kind, entry):
    if not isinstance(entry, Differs):
        return entry
    return entry.keel if kind == "keel" else entry.control


def cases(column=None):
    """Each state on keel and on its control, unless the table excludes it from that column."""
    return [(name, kind) for name, state in STATES.items() if not (column and isinstance(getattr(state, column), Excluded))
            for kind in ("keel", state.control) if kind]


def binary_of(kind):
    return None if kind == "keel" else peers.binary(kind)


@pytest.fixture
def site(start, name, kind):
    with contextlib.ExitStack() as cleanup:
        yield Site(start, binary_of(kind), STATES[name].config, cleanup)


def prepare(site, state, requests):
    """Creates the keys, and lets each request do what it does before the state begins."""
    site.admin = site.connect(site.server)
    site.run("SCRIPT", "LOAD", STORED)
    site.connect(site.primary or site.server).pipeline([["FUNCTION", "LOAD", LIBRARY], *(words for r in requests for words in r.seed)])
    if site.primary:
        together(site.primary, site.server)
    for request in requests:
        request.client = site.connect(site.server, "app")
        if "stream" not in request.tags:
            site.clients.append(request.client)
            assert not state.greeting or request.client(*state.greeting) == "OK"
        request.prepare()
        site.wake += request.wake
    blocked = sum("blocked" in request.tags for request in requests)
    wait_for(lambda: int(site.info("clients")["blocked_clients"]) == blocked, what="%d blocked clients" % blocked)


def wait_for_replies(requests):
    """A missing reply is reported with the other outcomes."""
    with contextlib.suppress(AssertionError):
        wait_for(lambda: all(request.has_reply() for request in requests))


def changed(client, requests):
    found = client.pipeline(request.probe for request in requests)
    return [request for request, reply in zip(requests, found) if reply != request.unchanged]


def observe(site, state, expected):
    """The outcome of each request. `expected` decides only which replies are waited for."""
    requests = list(expected)
    with contextlib.contextmanager(state.restrict)(site):
        for request in requests:
            request.send()
        wait_for_replies([request for request in requests if not expected[request].startswith("waits")])
        if not all(request.has_reply() for request in requests):
            site.settle()
        outcomes = {request: request.outcome() for request in requests if request.has_reply()}
        waiting = [request for request in requests if request not in outcomes]
        early = changed(site.admin, waiting) if state.allows_reads else []
    owner = site.connect(site.owner) if site.owner else site.admin
    owner.pipeline(site.take_wake())
    wait_for_replies(waiting)
    for request in waiting:
        outcomes[request] = ("applied early, " if request in early else "waits, ") + (request.outcome() if request.has_reply() else "hangs")
    applied = changed(owner, requests)
    for request in requests:
        if (request in applied) != ("write" in request.tags and outcomes[request].endswith(RUNS)):
            outcomes[request] += ", applied" if request in applied else ", not applied"
    return outcomes


def check(site, state, expected):
    prepare(site, state, list(expected))
    outcomes = observe(site, state, expected)
    wrong = ["%s: %s; expected: %s" % (request.name, outcomes[request], outcome)
             for request, outcome in expected.items() if outcomes[request] != outcome]
    if wrong:
        pytest.fail("%d of %d requests:\n%s" % (len(wrong), len(expected), "\n".join(wrong)), pytrace=False)


@pytest.mark.parametrize("name, kind", cases())
def test_requests_of_clients(site, name, kind):
    state, expected = STATES[name], {}
    for request in client_requests():
        _, outcome = rule_for(state, request)
        if not isinstance(outcome, Excluded):
            expected[request] = expected_of(kind, outcome)
    state.topology(site)
    check(site, state, expected)


@pytest.mark.parametrize("name, kind", cases("stream"))
def test_the_replication_stream(site, name, kind):
    state = STATES[name]
    state.replica_topology(site)
    check(site, state, dict.fromkeys(stream_requests(site.connect(site.primary)), state.stream))


@pytest.mark.parametrize("name, kind", cases("replay"))
def test_no_state_restricts_the_replay_of_the_aof(start, tmp_path, name, kind):
    def write(count):
        return ["MSET", *(word for i in range(count) for word in ("%s%d:%d" % (TAG, count, i), "v"))]
    script = "redis.call('GET', ARGV[2]) return redis.call(unpack(ARGV))"
    commands = [write(1), ["MULTI"], write(2), ["EXEC"], ["EVAL", script, 0, *write(4)], ["EVAL", "#!lua\n" + script, 0, *write(8)]]
    (tmp_path / aof.FOLDER).mkdir()
    (tmp_path / aof.MANIFEST).write_text("file appendonly.aof.1.incr.aof seq 1 type i\n")
    (tmp_path / aof.FOLDER / "appendonly.aof.1.incr.aof").write_bytes(b"".join(encode(*words) for words in commands))
    config = {**states.CONFIG, "dir": tmp_path, "appendonly": "yes", **STATES[name].replay}
    if "replicaof" in config:
        config["replicaof"] = "127.0.0.1 %d" % free_port()
    server = start(config, binary=binary_of(kind), ready=False)
    server.wait_log("Ready to accept connections")
    with server.client() as c:
        assert c("AUTH", "admin", "any") == "OK"
        assert b"db0:keys=%d," % expected_of(kind, STATES[name].replayed_keys) in c("INFO", "keyspace")


@pytest.mark.parametrize("name", STATES)
def test_every_rule_applies_to_a_request(name):
    used = [rule_for(STATES[name], request) for request in client_requests()]
    assert [rule for rule in STATES[name].rules if rule not in used] == []


# ---- The server's own writes

class OwnState(NamedTuple):
    restrict: Callable
    config: dict = {}
    size: int = 1  # the servers that it needs in the restricted shard


OWN_STATES = {
    "loading": OwnState(own.loading),
    "replica": OwnState(own.demoted, {"replica-ignore-maxmemory": "no"}, size=2),
    "replica_without_limit": OwnState(own.demoted, size=2),
    "pause": OwnState(own.writes_paused),
    "import_mode": OwnState(states.setting("import-mode", "yes", "no")),
    "expiry_off": OwnState(own.expiry_off),
    "snapshot_buffer": OwnState(own.full_snapshot_buffer, own.FORKLESS),
    "no_majority": OwnState(states.no_quorum, size=3),
    "too_few_replicas": OwnState(states.setting("min-replicas-to-write", 2, 0)),
    "failed_aof": OwnState(states.failed_aof),
    "older_voter": OwnState(own.older_voter, size=3),
    "migrate_locks": OwnState(own.key_in_flight),
}
RUN, STOP = "runs", "stops"
GONE = Excluded("a replica loads only at startup or for a full resynchronization, and has no record of its own keys then")
LEAD = Excluded("a state of a primary")
SYNC = Excluded("on a replica, MIGRATE blocks the server and locks nothing")
OWN_WRITES = {
    # The columns are OWN_STATES.
    #                  load  repl  nolim pause impor expir snaps major few   AOF   older migrate
    "expiry":         (STOP, STOP, STOP, STOP, STOP, STOP, STOP, RUN,  RUN,  RUN,  RUN,  RUN),
    "replica_expiry": (GONE, RUN,  RUN,  STOP, STOP, STOP, STOP, LEAD, RUN,  RUN,  LEAD, SYNC),
    "shared_expiry":  (STOP, STOP, STOP, STOP, STOP, STOP, STOP, STOP, RUN,  STOP, RUN,  RUN),
    "index_drop":     (STOP, STOP, STOP, STOP, STOP, STOP, STOP, STOP, STOP, STOP, STOP, STOP),
    # Under import-mode the gate is open, but the server acts as under noeviction.
    "eviction":       (STOP, RUN,  STOP, STOP, STOP, RUN,  STOP, RUN,  RUN,  RUN,  RUN,  RUN),
    "loaded_row":     (STOP, STOP, STOP, STOP, RUN,  RUN,  RUN,  STOP, RUN,  STOP, RUN,  RUN),
    "store_upkeep":   (STOP, STOP, STOP, STOP, RUN,  RUN,  STOP, RUN,  RUN,  RUN,  RUN,  RUN),
    "merge":          (STOP, STOP, STOP, STOP, RUN,  RUN,  RUN,  STOP, RUN,  STOP, RUN,  RUN),
    "site_group":     (STOP, STOP, STOP, STOP, RUN,  RUN,  RUN,  STOP, STOP, STOP, RUN,  RUN),
    "feed_event":     (STOP, STOP, STOP, RUN,  STOP, RUN,  RUN,  RUN,  RUN,  RUN,  RUN,  RUN),
    "control_record": (STOP, STOP, STOP, STOP, RUN,  RUN,  RUN,  RUN,  RUN,  RUN,  RUN,  RUN),
    "slot_deletion":  (STOP, STOP, STOP, STOP, RUN,  RUN,  STOP, RUN,  RUN,  RUN,  RUN,  RUN),
    "ordinary":       (STOP, STOP, STOP, STOP, RUN,  RUN,  RUN,  STOP, STOP, STOP, STOP, RUN),
}


def watch(probes, awaited, until=0):
    """The probes whose write has happened, once the awaited ones have and the time `until` has passed.
    A missing write is reported with the other outcomes."""
    happened = set()

    def is_over():
        is_late = time.monotonic() >= until
        happened.update([probe for probe in probes if probe not in happened and probe.has_happened()])
        return is_late and happened >= set(awaited)
    with contextlib.suppress(AssertionError):
        wait_for(is_over, pause=0.03)
    return happened


def observe_own_writes(state, expected):
    """The outcome of each probe. `expected` decides only which writes are waited for."""
    probes = list(expected)
    with contextlib.ExitStack() as restrictions:
        for site in dict.fromkeys(probe.site for probe in probes):
            restrictions.enter_context(contextlib.contextmanager(OWN_STATES[state].restrict)(site))
            if state != "expiry_off":
                site.run("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        for probe in probes:
            probe.trigger()
        until = max(probe.due_time(time.monotonic()) for probe in probes if expected[probe] == STOP)
        early = watch(probes, [probe for probe in probes if expected[probe] == RUN], until)
    rest = [probe for probe in probes if probe not in early]
    late = watch(rest, rest)
    return {probe: RUN if probe in early else STOP if probe in late else "never happens" for probe in probes}


@pytest.mark.parametrize("state", OWN_STATES)
def test_the_servers_own_writes(start, state):
    """The topologies run together, so that their waits overlap."""
    _, config, size = OWN_STATES[state]
    column = {kind: dict(zip(OWN_STATES, row, strict=True))[state] for kind, row in OWN_WRITES.items()}
    column = {kind: outcome for kind, outcome in column.items() if not isinstance(outcome, Excluded)}
    topologies = [own.standalone_primary, own.cluster_primary] + ([own.writable_replica] if "replica_expiry" in column else [])
    with contextlib.ExitStack() as cleanup:
        expected = {probe: column[probe.kind] for topology in topologies
                    for probe in topology(own.WritingSite(start, None, {**own.CONFIG, **config}, cleanup), size)}
        assert {probe.kind for probe in expected} == set(column)
        outcomes = observe_own_writes(state, expected)
    wrong = ["%s (%s): %s; expected: %s" % (probe.kind, type(probe).__name__, outcome, expected[probe])
             for probe, outcome in outcomes.items() if outcome != expected[probe]]
    if wrong:
        pytest.fail("\n".join(wrong), pytrace=False)


def test_the_source_of_an_import_still_reads_expired_shared_keys(start):
    site = start_site(start, "eu", {"import-mode": "yes"})
    site.run("SITE CREATE cart:; CLIENT IMPORT-SOURCE ON; SET cart:1 a PX 1; SET local:1 b PX 1")
    time.sleep(0.5)  # time in which a site that is not importing expires its key
    assert site.run("GET cart:1; GET local:1") == [b"a", b"b"]
    site.run("CLIENT IMPORT-SOURCE OFF; CONFIG SET import-mode no")
    wait_for(lambda: site.server.info("stats")["expired_keys"] == "2", what="the expiry of both keys")


def test_the_table_of_own_writes_has_every_kind_and_state():
    source = re.sub("//.*", "", pathlib.Path(ROOT, "server/core/own_write_rules.h").read_text())

    def enumerators(name):
        body = re.search(r"enum class %s\b[^{]*{([^}]*)}" % name, source)[1]
        return re.findall(r"(?:^|,)\s*(\w+)", body)
    assert enumerators("OwnWrite") == list(OWN_WRITES)
    assert enumerators("StopState") == ["none", *OWN_STATES]
