# SPDX-License-Identifier: BSD-3-Clause
"""A script's time does not depend on which bytes of its strings differ, and equal strings stay one Lua value."""
import json

import pytest

from keel import keel_only

pytestmark = keel_only
COUNT = 20_000


def similar_strings():
    """Strings of 190 bytes that differ only in five, which the hash of Lua 5.1 skips: it reads every sixth byte."""
    return ["x" * 100 + f"{i:05}" + "x" * 85 for i in range(COUNT)]


def lrange(c, strings):
    assert c("RPUSH", "jobs", *strings) == COUNT
    assert c("EVAL", "return #redis.call('LRANGE', KEYS[1], 0, -1)", 1, "jobs") == COUNT
    assert c("DEL", "jobs") == 1


def arguments_as_table_keys(c, strings):
    script = "local t, n = {}, 0 for _, s in ipairs(ARGV) do t[s] = 1 end for _ in pairs(t) do n = n + 1 end return n"
    assert c("EVAL", script, 0, *strings) == COUNT


def decoded_json(c, strings):
    assert c("EVAL", "return #cjson.decode(ARGV[1])", 0, json.dumps(strings)) == COUNT


def literals_of_loaded_scripts(c, strings):
    assert len(set(c.pipeline(["SCRIPT", "LOAD", f"return '{text}'"] for text in strings))) == COUNT


@pytest.mark.parametrize("work", [lrange, arguments_as_table_keys, decoded_json, literals_of_loaded_scripts], ids=lambda f: f.__name__)
def test_similar_strings_take_as_long_as_others(server, c, work):
    def cpu_seconds(strings):
        assert c("SCRIPT", "FLUSH", "SYNC") == "OK"
        before = server.cpu_seconds()
        work(c, strings)
        return server.cpu_seconds() - before

    different = [f"{i:05}" * 38 for i in range(COUNT)]
    assert cpu_seconds(similar_strings()) < 5 * cpu_seconds(different) + 0.05


def test_a_string_is_one_value_however_it_was_made(c):
    script = """
        for size = 1, 300 do
            local text = string.rep('a', size - 1) .. 'b'
            local t = {[text] = size}
            redis.call('SET', KEYS[1], text)
            local copies = {redis.call('GET', KEYS[1]), loadstring('return "' .. text .. '"')(), ('x' .. text):sub(2),
                            cjson.decode(cjson.encode(text)), string.format('%s', text), table.concat({text, ''})}
            for _, copy in ipairs(copies) do
                if not rawequal(copy, text) or t[copy] ~= size then return size end
            end
            if t[string.rep('a', size)] or t[text .. '\\0'] then return size end
        end
        return 'same'"""
    assert c("EVAL", script, 1, "key") == b"same"


def test_a_string_that_was_garbage_survives_when_it_is_created_again(c):
    """The strings are created again after each number of collector steps, so also between its marking and its sweep."""
    script = """
        local function name(i, letter) return string.rep(letter, 60) .. i end
        for steps = 1, 1000 do
            collectgarbage()
            for i = 1, 500 do name(i, 'a') end
            local has_finished = false
            for _ = 1, steps do has_finished = collectgarbage('step', 0) or has_finished end
            local kept = {}
            for i = 1, 500 do kept[i] = name(i, 'a') end
            collectgarbage()
            for i = 1, 500 do name(i, 'b') end
            for i = 1, 500 do
                if kept[i] ~= name(i, 'a') then return 'lost' end
            end
            if has_finished then return 'kept' end
        end"""
    assert c("SCRIPT", "FLUSH", "SYNC") == "OK"  # a small heap is collected in few steps
    assert c("EVAL", script, 0) == b"kept"
