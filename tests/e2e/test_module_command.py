# SPDX-License-Identifier: BSD-3-Clause
"""MODULE, and the built-in modules in INFO, HELLO and configuration files."""
import pytest

from keel import config_get, keel_only
from resp import Error


@keel_only
def test_built_in_modules_are_listed(c3):
    names = [b"ReJSON", b"timeseries", b"bf"]
    modules = [{b"name": name, b"ver": 80800, b"path": b"", b"args": []} for name in names]
    modules += [{**modules[0], b"name": b"vectorset", b"ver": 1}, {**modules[0], b"name": b"search"}]
    assert len(c3("COMMAND", "LIST", "FILTERBY", "MODULE", "vectorset")) == 13
    assert c3("MODULE", "LIST") == c3("HELLO")[b"modules"] == modules
    assert all(b"module:name=%s,ver=80800," % name in c3("INFO", "modules") for name in names)
    assert b"ft.search" in c3("COMMAND", "LIST", "FILTERBY", "MODULE", "search")
    assert c3("COMMAND", "LIST", "FILTERBY", "MODULE", "graph") == []
    commands = c3("COMMAND", "LIST", "FILTERBY", "MODULE", "bf")
    assert {name.split(b".")[0] for name in commands} == {b"bf", b"cf", b"cms", b"topk", b"tdigest"}


@keel_only
def test_loadmodule_arguments_are_defaults_for_the_settings(start):
    server = start({"ts-chunk-size-bytes": 512, "enable-module-command": "yes",
                    "loadmodule": ["/opt/redistimeseries.so retention_policy 20 CHUNK_SIZE_BYTES 128 NUM_THREADS 2",
                                   "./modules/redisbloom/redisbloom.so INITIAL_SIZE 400", "rejson.so"]})
    assert server.log().count("is ignored") == 1 and "The argument 'NUM_THREADS'" in server.log()
    names = ("ts-retention-policy", "ts-chunk-size-bytes", "bf-initial-size")
    with server.client() as c:
        assert "built in" in c("MODULE", "UNLOAD", "ReJSON") and "built in" in c("MODULE", "LOAD", "/opt/rejson.so")
        assert [config_get(c, name) for name in names] == ["20", "512", "400"]
        assert c("CONFIG", "SET", "ts-retention-policy", 0) == c("CONFIG", "REWRITE") == "OK"
    server.restart()
    with server.client() as c:
        assert [config_get(c, name) for name in names] == ["0", "512", "400"]


@keel_only
def test_arguments_of_valkeys_bloom_module(start):
    with start({"loadmodule": "libvalkey_bloom.so bloom-fp-rate 0.001 bloom-capacity 500 bloom-expansion 4"}).client() as c:
        assert [config_get(c, name) for name in ("bf-error-rate", "bf-initial-size", "bf-expansion-factor")] == ["0.001", "500", "4"]


@keel_only
def test_arguments_of_the_search_module(start):
    with start({"loadmodule": "redisearch.so NOGC TIMEOUT 70 MINPREFIX 3 ON_TIMEOUT RETURN DEFAULT_DIALECT 2"}).client() as c:
        assert [config_get(c, "search-" + name) for name in ("timeout", "on-timeout", "default-dialect")] == ["70", "return", "2"]


@keel_only
def test_module_settings_may_precede_loadmodule(start):
    server = start({"search-gc-scan-size": 100, "bf.bloom-defrag-enabled": "no"}, args=["--loadmodule", "redisearch.so"])
    assert "'search-gc-scan-size' is ignored" in server.log()


@keel_only
def test_acl_rules_may_name_internal_module_commands(start):
    start({"user": "app on nopass +@all -_ft.debug -search.clusterset -timeseries.refreshcluster"})


def test_help(c):
    lines = c("MODULE", "HELP")
    assert lines[0] == "MODULE <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"
    assert {"LIST", "LOAD", "LOADEX", "UNLOAD", "HELP"} <= {line.split()[0] for line in lines}


LOADING = [("LOAD", "/some/module.so"), ("LOAD", "/some/module.so", "an", "argument"), ("LOADEX", "/some/module.so", "CONFIG", "a", "b", "ARGS", "c"),
           ("UNLOAD", "graph")]


@pytest.mark.parametrize("words", LOADING, ids=[" ".join(words) for words in LOADING])
def test_loading_is_refused(start, words):
    allowed = Error("ERR Error unloading module: no such module with that name") if words[0] == "UNLOAD" else "ERR Error loading the extension. "
    with start({"enable-module-command": "yes"}).client() as c:
        reply = c("MODULE", *words)
        assert isinstance(reply, Error) and reply.startswith(allowed)
    with start({"enable-module-command": "no"}).client() as c:
        assert c("MODULE", *words).startswith("ERR MODULE command not allowed. If the enable-module-command option is set to \"local\"")
        assert isinstance(c("MODULE", "LIST"), list)


def test_wrong_words(c):
    assert c("MODULE") == Error("ERR wrong number of arguments for 'module' command")
    assert c("MODULE", "LOAD") == Error("ERR wrong number of arguments for 'module|load' command")
    assert c("MODULE", "LIST", "x") == Error("ERR wrong number of arguments for 'module|list' command")
    assert c("MODULE", "NOSUCH") == Error("ERR unknown subcommand 'NOSUCH'. Try MODULE HELP.")
    in_script = c("EVAL", "return redis.pcall('module', 'list')", 0)
    assert in_script.startswith("ERR This Redis command is not allowed from script")
