# SPDX-License-Identifier: BSD-3-Clause
"""keel-cluster. Tests that wait for failure detection or long samples are in test_cluster_tool_long.py."""
import os
import re
import shlex
import signal
import socket
import subprocess

import pytest

import keel
from certificates import Authority, directives
from cluster_tool import (STEADY, Running, created, empty_nodes, key_count, refusal, run, skewed_keys, slot_map, store, tool,
                          traffic, within_10_percent)
from clusters import (CONFIG, agreed, ask, at, cluster, cluster_info, fill, id_of, missing, order, slot_of, start_again, start_node, stop,
                      view)
from group import together
from keel import keel_only, plain_only, wait_for
from ports import free_node_port
from slot_migrations import put_keys

pytestmark = [keel_only, plain_only]

ODD_KEY = b'hot\x1b[31m"\n\xff'


def configure(node, name, value):
    with node.client() as c:
        assert c("CONFIG", "SET", name, value) == "OK"


def test_create_add_and_remove_take_one_command_each_and_can_be_repeated(start):
    nodes = empty_nodes(start, 6)
    old, (primary, replica) = nodes[:4], nodes[4:]
    create = ["create", "--replicas", 1, *map(at, old)]
    result = tool(*create)
    assert result["changed"] and "fewer than three primaries" in result["warnings"][0]
    assert {cluster_info(node)["cluster_state"] for node in old} == {"ok"}
    assert [node.info()["master_link_status"] for node in old[2:]] == ["up", "up"]
    assert not tool(*create)["changed"]
    data = store(old, skewed_keys([1500, 1500]))

    add = ["add", at(primary), at(replica)]
    assert {move["target"] for move in tool(*add, via=old[0])["moves"]} == {id_of(primary)}
    assert all(slot_map(node) == slot_map(primary) for node in nodes)
    assert view(old[0])[id_of(replica)].primary == id_of(primary)
    assert 900 <= key_count(primary) <= 1100
    assert tool(*add, via=old[0])["moves"] == []

    # The node that the tool connects to leaves, and its replica stays.
    leaving, staying = old[0], nodes[1:]
    name = id_of(leaving)
    result = tool("remove", name[:8], via=leaving)
    assert result["removed"] == [name] and {move["source"] for move in result["moves"]} == {name}
    assert all(set(view(node)) == set(map(id_of, staying)) for node in staying)
    assert view(primary)[id_of(old[2])].primary in (id_of(old[1]), id_of(primary))
    assert len(view(leaving)) == 1 and key_count(leaving) == 0
    assert tool("remove", at(leaving), via=leaving)["removed"] == tool("remove", name, via=primary)["removed"] == []
    assert missing(staying, data) == []

    tool("add", "--replica-of", at(primary), at(leaving), via=replica)
    assert key_count(leaving) == key_count(primary) > 0


def test_add_copies_functions(start):
    *old, new = empty_nodes(start, 3)
    tool("create", *map(at, old))
    for node in old:
        with node.client() as c:
            assert c("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)") == b"lib"
    tool("add", "--no-rebalance", at(new), via=old[0])
    with new.client() as c:
        assert c("FCALL", "one", 0) == 1


def test_nothing_is_taken_from_a_shard_whose_primary_has_restarted_empty(start):
    """One shard cannot fail over, so its primary keeps waiting for the replica."""
    primary, replica = cluster(start, 1, 1, config={"cluster-node-timeout": 60_000})
    other = start_node(start)
    order(other, "MEET", "127.0.0.1", primary.port)
    agreed([primary, replica, other])
    data = fill([primary])
    together(primary, replica)
    stop(primary)
    start_again(primary)
    assert "restarted without data" in ask(primary, "MIGRATESLOTS", "SLOTSRANGE", 0, 100, "NODE", id_of(other))
    assert "has keys, and its primary" in refusal("remove", at(replica), via=replica)
    assert key_count(replica) == len(data)


def test_a_node_that_refuses_the_login_is_not_removed_as_dead(start):
    primary, replica = cluster(start, 1, 1)
    name = id_of(replica)
    configure(replica, "requirepass", "other")
    assert "has not marked it as failed" in refusal("remove", name, via=primary)
    assert name in view(primary)


@pytest.mark.parametrize("config", [{"maxmemory-policy": "allkeys-lru"}, {"namespace": "cache { policy allkeys-lru"}],
                         ids=["server", "namespace"])
def test_a_full_cache_shrinks_only_if_imports_may_evict(start, config):
    staying, leaving = cluster(start, 2, config=config)
    put_keys(staying, 10_000, "v" * 1000)
    put_keys(leaving, 2000, "v" * 1000, prefix="{a}")
    configure(staying, "maxmemory", int(staying.info("memory")["used_memory"]))
    assert "does not have enough memory" in refusal("remove", at(leaving), via=staying)
    configure(staying, "cluster-slot-import-evicts", "yes")
    assert tool("remove", at(leaving), via=staying)["removed"]


def test_create_refuses_unsuitable_nodes_before_it_changes_any(start):
    first, used, member, other = empty_nodes(start, 4)
    order(used, "ADDSLOTS", 5)
    order(member, "MEET", "127.0.0.1", other.port)
    wait_for(lambda: id_of(other) in view(member))
    assert "is not empty: it has slots" in refusal("create", at(first), at(used))
    assert "belongs to another cluster" in refusal("create", at(first), at(member))
    assert "the same node ID" in refusal("create", at(first), at(first))
    assert "cluster support disabled" in refusal("create", at(first), at(start()))
    assert "is unreachable: Connection refused" in refusal("create", at(first), "127.0.0.1:%d" % free_node_port())
    assert [(line.slots, line.epoch) for line in view(first).values()] == [((), 0)]


def test_create_names_a_closed_bus_port_and_continues_once_it_is_open(start):
    closed = free_node_port()
    nodes = empty_nodes(start, 1) + empty_nodes(start, 1, config={"cluster-announce-bus-port": closed})
    error = refusal("create", "--timeout", 0.5, *map(at, nodes))
    assert "has no link to the cluster bus at 127.0.0.1:" in error
    assert cluster_info(nodes[0])["cluster_slots_assigned"] == "0"
    configure(nodes[1], "cluster-announce-bus-port", 0)
    assert tool("create", *map(at, nodes))["changed"]


def test_apply_evens_out_six_nodes_and_names_a_hot_key(start):
    nodes = created(start, 6, config={"cluster-slot-stats-enabled": "yes"})
    data = store(nodes, skewed_keys([3000, 1500, 800, 400, 300, 0]))
    before = slot_map(nodes[0])
    plan = tool("plan", "--by", "memory", via=nodes[0])
    assert plan["balanced"] and 1 <= len(plan["moves"]) <= 5
    assert 2400 <= sum(move["keys"] for move in plan["moves"]) <= 2600
    assert slot_map(nodes[0]) == before

    assert tool("apply", "--by", "memory", via=nodes[0])["balanced"]
    assert all(slot_map(node) == slot_map(nodes[0]) for node in nodes)
    wait_for(lambda: sum(map(key_count, nodes)) == len(data))
    assert within_10_percent([key_count(node) for node in nodes])
    assert tool("apply", "--by", "memory", via=nodes[0])["moves"] == []
    assert missing(nodes, data) == []

    with traffic(nodes, [["SET", ODD_KEY, "x" * 1000]] * 100):
        text = run("apply", "--by", "network", "--sample", 1, via=nodes[0], status=3).stdout
        status = tool("status", "--sample", 1, via=nodes[0])
    assert "cannot be balanced by network within 10%" in text
    assert re.search(r'Slot %d has 100.0%% .* the hot key "hot\\x1b\[31m\\"\\n\\xff"' % slot_of(ODD_KEY), text)
    assert status["hot_keys"][0]["key"].encode("latin-1") == ODD_KEY
    assert status["hot_slots"][0]["slot"] == slot_of(ODD_KEY)
    assert max(status["nodes"], key=lambda node: node["requests_per_second"])["id"] == status["hot_slots"][0]["node"]
    assert sum(node["keys"] for node in status["nodes"]) == len(data) + 1 and status["problems"] == []


def test_a_full_target_a_stale_plan_or_an_unreachable_node_changes_nothing(start, tmp_path):
    nodes = created(start, 3)
    data = store(nodes, skewed_keys([1500, 0, 0]), size=4000)
    before = slot_map(nodes[0])
    # The first move would fit.
    last = max(nodes[1:], key=lambda node: node.port)
    configure(last, "maxmemory", int(last.info()["used_memory"]) + 1_000_000)
    assert "node %s does not have enough memory" % at(last) in refusal("apply", via=nodes[0])
    assert "enough memory" in refusal("remove", at(nodes[0]), via=nodes[1])
    plan = tool("plan", via=nodes[0], status=3)
    assert "enough memory" in plan["problems"][0] and "estimated from key counts" in plan["notes"][0]
    configure(last, "maxmemory", 0)
    assert "cluster-slot-stats-enabled" in refusal("apply", "--by", "cpu", via=nodes[0])
    order(nodes[0], "SETSLOT", 7, "MIGRATING", id_of(last))
    assert "has open slots 7" in refusal("apply", via=nodes[0])
    order(nodes[0], "SETSLOT", 7, "STABLE")
    small, = empty_nodes(start, 1)
    configure(small, "maxmemory", int(small.info()["used_memory"]) + 1_000_000)
    assert "enough memory" in refusal("add", at(small), via=nodes[0])
    assert slot_map(nodes[0]) == before

    even, weighted = tmp_path / "even", tmp_path / "weighted"
    tool("plan", "--save", even, via=nodes[0])
    planned = tool("plan", "--save", weighted, "--weight", at(last) + "=4", via=nodes[0])["moves"]
    applied = tool("apply", "--plan", weighted, via=nodes[0])["moves"]
    assert [(move["target"], move["ranges"]) for move in applied] == [(move["target"], move["ranges"]) for move in planned]
    assert tool("apply", "--plan", weighted, via=nodes[0])["moves"] == []
    assert 950 <= key_count(last) <= 1050 and missing(nodes, data) == []
    before = slot_map(nodes[0])
    assert "the plan is stale" in refusal("apply", "--plan", even, via=nodes[0])

    stop(nodes[1])
    unreachable = "node %s is unreachable" % at(nodes[1])
    assert unreachable in refusal("apply", via=nodes[0])
    assert unreachable in refusal("add", at(small), via=nodes[0])
    assert any(unreachable in problem for problem in tool("status", "--sample", 0.1, via=nodes[0], status=3)["problems"])
    assert slot_map(nodes[0]) == before


def test_a_node_without_atomic_migration_is_named(start):
    nodes = created(start, 1)
    redis, = empty_nodes(start, 1, "redis")
    assert "node %s lacks CLUSTER MIGRATESLOTS" % at(redis) in refusal("add", at(redis), via=nodes[0])
    assert len(view(nodes[0])) == 1


def test_watch_rebalances_once(start):
    nodes = created(start, 2)
    data = store(nodes, skewed_keys([1000, 0]))
    with Running("apply", "--watch", "--by", "keys", "--sample", 0.1, via=nodes[0]) as watch:
        watch.wait_event("balanced")
        assert watch.wait(signal.SIGINT) == 0
        assert watch.events() == ["uneven", "moved", "balanced"]
    assert 450 <= key_count(nodes[1]) <= 550 and missing(nodes, data) == []


def test_credentials(start):
    node, = created(start, 1)
    with node.client() as c:
        assert c("ACL", "SETUSER", "operator", "on", ">secret", "+cluster", "+info", "+ping") == "OK"
        assert c("CONFIG", "SET", "requirepass", "default-secret") == "OK"
    assert "NOAUTH" in refusal("plan", via=node)
    wrong = run("plan", "-a", "wrong-secret", via=node, status=1)
    assert "WRONGPASS" in wrong.stderr and "wrong-secret" not in wrong.stderr
    assert tool("plan", "-a", "default-secret", via=node)["balanced"]
    assert tool("plan", via=node, environment={"REDISCLI_AUTH": "default-secret"})["balanced"]
    assert tool("plan", "--user", "operator", "--askpass", via=node, stdin="secret\n")["balanced"]
    status = tool("status", "--sample", 0.1, "--user", "operator", "--pass", "secret", via=node)
    assert any("NOPERM" in note for note in status["notes"])


def test_tls(start):
    authority, other = Authority(), Authority("Another authority")
    certificate, key = authority.issue("server", names="DNS:node.test")
    nodes = []
    for _ in range(2):
        config = dict(CONFIG, **STEADY, **directives(authority, free_node_port(), tls_replication="yes", tls_cluster="yes"))
        nodes.append(start(config, ready=False))
        nodes[-1].at_end(authority.remove)
        nodes[-1].at_end(other.remove)
        nodes[-1].wait_log("Ready to accept")
    client = ["--tls", "--cert", certificate, "--key", key]
    trusted = [*client, "--cacert", authority.path("ca.crt")]
    tool("create", *trusted, at(nodes[0]))
    assert tool("add", *trusted, at(nodes[1]), via=nodes[0])["moves"][0]["slots"] == 8192
    assert "certificate verify failed" in refusal("plan", *client, "--cacert", other.path("ca.crt"), via=nodes[0])
    assert tool("plan", *client, "--insecure", "--sni", "other.test", via=nodes[0])["balanced"]
    assert tool("plan", *trusted, "--sni", "node.test", via=nodes[0])["balanced"]
    assert "mismatch" in refusal("plan", *trusted, "--sni", "other.test", via=nodes[0])
    assert "unreachable" in refusal("plan", "--tls", "--insecure", via=nodes[0])
    assert "This port speaks TLS" in refusal("plan", via=nodes[0])
    # A CA of the system vouches only for the name in the certificate.
    system = {"SSL_CERT_FILE": authority.path("ca.crt")}
    assert "mismatch" in refusal("plan", *client, via=nodes[0], environment=system)
    assert tool("plan", *client, "--sni", "node.test", via=nodes[0], environment=system)["balanced"]


def test_ipv6(start):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("no IPv6 here")
    first, second = nodes = empty_nodes(start, 2, config={"bind": "::1 127.0.0.1"})
    tool("create", "[::1]:%d" % first.port)
    tool("add", "-h", "::1", "[::1]:%d" % second.port, via=first)
    status = tool("status", "-h", "::1", "--sample", 0.1, via=second)
    assert {node["address"]: node["slots"] for node in status["nodes"]} == {"[::1]:%d" % node.port: 8192 for node in nodes}
    assert tool("remove", "-h", "::1", "[::1]:%d" % second.port, via=first)["removed"]


def test_demo_cleans_up(private_network, tmp_path):
    environment = {"TMPDIR": str(tmp_path)}
    assert "cannot run" in refusal("demo", "--server", tmp_path / "missing", environment=environment)
    with Running("demo", "--primaries", 1, "--server", keel.BINARY, environment=environment) as demo:
        result, = wait_for(demo.results, 60)
        assert [(node["address"], node["role"]) for node in result["nodes"]] == [
            ("127.0.0.1:7001", "primary"), ("127.0.0.1:7002", "replica")]
        with keel.Client(7001) as c:
            assert c("SET", "a", 1) == "OK" and keel.config_get(c, "bind") == "127.0.0.1"
        assert "cannot use port" in refusal("demo", environment=environment)
        assert demo.wait(signal.SIGINT) == 0
    assert os.listdir(tmp_path) == []
    with pytest.raises(ConnectionRefusedError):
        keel.Client(7001)


def test_the_man_page_and_the_completions_have_every_option():
    options = set(re.findall(r"(?<![\w-])--[a-z-]+", run("--help").stdout))
    assert len(options) > 30 and "unknown option" in tool("plan", "--quickly", status=2)["error"]
    with open(os.path.join(keel.ROOT, "packaging/man/keel-cluster.1")) as page:
        assert {"--" + name for name in re.findall(r"Fl Fl ([a-z-]+)", page.read())} == options
    with open(os.path.join(keel.ROOT, "packaging/completion/keel.zsh.in")) as completion:
        assert {option[2:] for option in options} <= set(re.findall(r"[a-z][a-z-]+", completion.read()))

    def complete(*words):
        script = "source %s; COMP_WORDS=(keel-cluster %s); COMP_CWORD=%d; _keel_cluster; echo ${COMPREPLY[*]}" % (
            shlex.quote(os.path.join(keel.ROOT, "packaging/completion/keel.bash.in")), shlex.join(words), len(words))
        return subprocess.check_output(["bash", "-c", script], text=True).split()
    assert complete("a") == ["add", "apply"] and complete("plan", "--by", "m") == ["memory"]
    commands = [word for word in complete("") if not word.startswith("-")]
    assert {option for command in commands for option in complete(command, "--")} | set(complete("--")) == options
