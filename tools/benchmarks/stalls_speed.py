# SPDX-License-Identifier: BSD-3-Clause
"""Finds the commands that stall the event loop on a large value, on the primary and on its replica.

    tools/bench stalls [--server BINARY] [--elements N] [--only A,B] [--feed] [--limit-ms X]

The requests are built from COMMAND DOCS: the shortest form of each command on lists, sets, sorted sets, hashes, streams,
geo sets, arrays, JSON and time series, and each form that differs from it in one argument. Counts and ranges cover the
whole value. The commands for any type run on a list and a hash. Every element is short, and half of a stream's entries
are pending. With --feed, the keys are in a namespace with a change feed.

The result is the longest slice: the CPU time of the main thread between two polls. The table has the worst form of each
command above the limit. The last line names the commands of which every form got an error, and which are not measured.
"""
import argparse
import json
import subprocess
from collections import defaultdict
from contextlib import ExitStack
from typing import Any

from .checks import wait_until
from .launcher import temporary_directory
from .node import Node
from .options import add_server_options, positive
from .resp import call, encode
from .results import print_markdown_table
from .slice_timer import SliceTimer, compile_library

Form = tuple[str, ...]
Docs = dict[str, Any]

KEY, DESTINATION = "big:key", "big:destination"
# By the group in COMMAND DOCS. `k` is the key, and `i` counts from 1.
FILLS = {
    "list": "'RPUSH', k, i",
    "set": "'SADD', k, 'm' .. i",
    "sorted-set": "'ZADD', k, i, 'm' .. i",
    "hash": "'HSET', k, i, i",
    "stream": "'XADD', k, '0-' .. i, 'f', i",
    "geo": "'GEOADD', k, i % 1000 / 1000, i / 1e7, i",
    "array": "'ARSET', k, i - 1, i",
    "json": "'JSON.ARRAPPEND', k, '$', i",
    "timeseries": "'TS.ADD', k, i, i",
}
GENERIC_TYPES = ("list", "hash")
SKIPPED = {"migrate", "restore", "restore-asking", "move", "wait", "waitaof"}  # the first two have requests of their own
# By the name of an argument. All others are 1, and `#` is the number of elements.
VALUES = {
    "count": ["#"], "limit": ["#"], "offset": ["0"], "len": ["#"], "maxlen": ["0"], "size": ["#"], "threshold": ["0", "0-#"],
    "start": ["0", "-", "#"], "stop": ["-1", "#", "+inf", "+"], "end": ["#", "+", "-"], "min": ["0", "-"], "max": ["#", "+"],
    "index": ["500000"], "element": ["absent"], "pivot": ["absent"], "cursor": ["0"], "id": ["0", ">"], "min-idle-time": ["0"],
    "group": ["g"], "consumer": ["c"], "radius": ["1000000"], "width": ["1000000"], "height": ["1000000"], "longitude": ["0"],
    "latitude": ["0"], "path": ["$", "$[*]"], "fromtimestamp": ["0"], "totimestamp": ["#"], "timeout": ["0.01"],
    "milliseconds": ["1"], "pattern": ["*"], "numkeys": ["1"],
}


def forms_of(argument: Docs) -> list[list[Form]]:
    """The alternatives of an argument, of which the first is the shortest. Each has a list of candidate values."""
    inner, name = argument.get("arguments", []), argument["name"].lower()
    if argument["type"] == "oneof":
        forms = [form for one in inner for form in forms_of(one)]
    elif argument["type"] == "block":
        forms = forms_of_sequence(inner)
    elif argument["type"] == "pure-token":
        forms = [[()]]
    elif argument["type"] == "key":
        forms = [[(DESTINATION if name.startswith(("dest", "dst", "new", "store")) else KEY,)]]
    else:
        forms = [[(value,) for value in VALUES.get(name, ["1"])]]
    if "token" in argument:
        forms = [[(argument["token"], *candidate) for candidate in form] for form in forms]
    return [[()], *forms] if "optional" in argument.get("flags", []) else forms


def forms_of_sequence(arguments: list[Docs]) -> list[list[Form]]:
    def candidates(parts: list[list[Form]]) -> list[Form]:
        joined: list[Form] = [()]
        for part in parts:
            joined = [before + one for before in joined for one in part]
        return joined

    choices = [forms_of(argument) for argument in arguments]
    shortest = [forms[0] for forms in choices]
    changed = [[*shortest[:i], form, *shortest[i + 1:]] for i, forms in enumerate(choices) for form in forms[1:]]
    return [candidates(parts) for parts in [shortest, *changed]]


def requests_by_type(port: int, elements: int) -> dict[str, list[tuple[str, Form]]]:
    docs: Docs = json.loads(subprocess.check_output(["redis-cli", "-p", str(port), "--json", "COMMAND", "DOCS"]))
    for command in list(docs.values()):
        docs.update(command.get("subcommands", {}))
    requests: dict[str, list[tuple[str, Form]]] = defaultdict(list)
    for name, command in sorted(docs.items()):
        forms = [form for candidates in forms_of_sequence(command.get("arguments", [])) for form in candidates if KEY in form]
        for kind in GENERIC_TYPES if command["group"] == "generic" else (command["group"],):
            if kind in FILLS and name not in SKIPPED:
                requests[kind] += [(name, (*name.upper().split("|"), *(word.replace("#", str(elements)) for word in form)))
                                   for form in forms]
    return requests


class Pair:
    """A primary and its replica. KEY is a copy of a template, and is renewed after a request has changed it much."""

    def __init__(self, stack: ExitStack, binary: str, has_feed: bool) -> None:
        library = compile_library(str(temporary_directory(stack)))
        self.timers = [SliceTimer(stack, library) for _ in range(2)]
        settings = ["--client-output-buffer-limit", "replica 0 0 0", "--repl-ping-replica-period", "3600"]
        if has_feed:
            settings += ["--namespace", "big", "big:", "feed", "changes"]
        self.primary = Node(stack, binary, *settings, environment=self.timers[0].environment)
        self.replica = Node(stack, binary, *settings, "--replicaof", "127.0.0.1", self.primary.port,
                            environment=self.timers[1].environment)
        self.target = Node(stack, binary)
        wait_until("the replica", lambda: self.replica.info("replication")["master_link_status"] == "up")
        self.template_bytes = 0

    def fill(self, kind: str, elements: int) -> None:
        self.primary.do("DEL", "template", KEY, DESTINATION)  # a feed refuses FLUSHALL
        if kind == "json":
            self.primary.do("JSON.SET", "template", "$", "[]")
        script = "local k = KEYS[1] for i = ARGV[1] + 1, ARGV[2] do redis.call(%s) end" % FILLS[kind]
        for first in range(0, elements, 10_000):
            self.primary.do("EVAL", script, 1, "template", first, min(first + 10_000, elements))
        if kind == "stream":
            self.primary.do("XGROUP", "CREATE", "template", "g", 0)
            self.send(("XREADGROUP", "GROUP", "g", "c", "COUNT", elements // 2, "STREAMS", "template", ">"))
        self.renew()

    def key_bytes(self) -> int:
        reply = call(self.primary.port, "MEMORY", "USAGE", KEY)
        return int(reply[1:]) if reply.startswith(":") else 0

    def renew(self) -> None:
        self.primary.do("COPY", "template", KEY, "REPLACE")
        self.template_bytes = self.key_bytes()
        self.settle()

    def settle(self) -> None:
        self.primary.do("DEL", DESTINATION)
        self.primary.do("WAIT", 1, 0)
        wait_until("lazy freeing", lambda: all(node.info("memory")["lazyfree_pending_objects"] == "0"
                                               for node in (self.primary, self.replica)))

    def send(self, request: tuple[object, ...]) -> bytes:
        """Returns the raw reply, once the replica has applied the request."""
        end = b"$12\r\nend of reply\r\n"
        self.primary.socket.sendall(encode(request) + encode(("ECHO", "end of reply")))
        reply = bytearray()
        while not reply.endswith(end):
            reply += self.primary.socket.recv(1 << 20) or exit_closed(request)
        self.primary.do("WAIT", 1, 0)
        return bytes(reply[:-len(end)])

    def measure(self, request: tuple[object, ...]) -> list[int]:
        """The longest slice of each server in microseconds, or nothing after an error."""
        with self.timers[0].record() as of_primary, self.timers[1].record() as of_replica:
            for node in self.primary, self.replica, self.primary, self.replica:
                node.do("PING")
            reply = self.send(request)
            self.replica.do("PING")
        if abs(self.key_bytes() - self.template_bytes) > self.template_bytes // 100:
            self.renew()
        self.settle()
        return [] if reply.startswith(b"-") else [max(of_primary), max(of_replica)]

    def transfers(self) -> list[tuple[str, tuple[object, ...]]]:
        payload = self.send(("DUMP", KEY)).partition(b"\r\n")[2][:-2]
        return [("restore", ("RESTORE", DESTINATION, 0, payload)),
                ("migrate", ("MIGRATE", "127.0.0.1", self.target.port, KEY, 0, 60_000, "COPY", "REPLACE"))]


def exit_closed(request: tuple[object, ...]) -> bytes:
    raise SystemExit("the server closed the connection after %s" % request[0])


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench stalls", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_server_options(parser)
    parser.add_argument("--elements", type=positive, default=1_000_000)
    parser.add_argument("--only", type=lambda text: text.split(","), default=list(FILLS), help="of " + ", ".join(FILLS))
    parser.add_argument("--feed", action="store_true")
    parser.add_argument("--limit-ms", type=float, default=2)
    options = parser.parse_args(arguments)
    worst: dict[str, tuple[list[int], str]] = {}
    names = set()
    with ExitStack() as stack:
        pair = Pair(stack, options.server, options.feed)
        requests = requests_by_type(pair.primary.port, options.elements)
        for kind in options.only:
            pair.fill(kind, options.elements)
            for name, request in [*requests[kind], *pair.transfers()]:
                names.add(name)
                slices_us = pair.measure(request)
                if slices_us and max(slices_us) >= max(worst.get(name, ([0], ""))[0]):
                    text = " ".join("payload" if isinstance(word, bytes) else str(word) for word in request)
                    worst[name] = slices_us, "`%s`, on a %s" % (text.replace("big:", ""), kind)
    over = sorted((row for row in worst.values() if max(row[0]) > 1000 * options.limit_ms), key=lambda row: -max(row[0]))
    print_markdown_table(["request", "primary, ms", "replica, ms"], [[text, *("%.1f" % (us / 1000) for us in both)] for both, text in over])
    print("%d of %d commands exceed %g ms. Not measured: %s" % (len(over), len(worst), options.limit_ms,
                                                                ", ".join(sorted(names - set(worst))) or "none"))
    return 0
