# SPDX-License-Identifier: BSD-3-Clause
"""Runs keel-cluster, and prepares clusters with a known load for it.

    result = tool("apply", "--by", "keys", via=nodes[0])     # the JSON result, after checking the exit status
    with Running("apply", "--watch", via=nodes[0]) as watch: watch.wait_event("moved")
"""
import contextlib
import json
import os
import subprocess
import tempfile
import threading

import keel
from clusters import Router, at, slot_of, start_node, view
from keel import PATIENCE, wait_for

PROGRAM = os.path.join(os.path.dirname(keel.BINARY), "tools", "keel-cluster")
ENVIRONMENT = {name: value for name, value in os.environ.items() if name != "REDISCLI_AUTH"}
# A loaded machine must not cause a failover. Only tests of dead nodes lower the timeout.
STEADY = {"cluster-node-timeout": 30000}


def command_line(arguments, via):
    return [PROGRAM, *map(str, arguments), *(["-p", str(via.port)] if via else [])]


def run(*arguments, via=None, status=0, environment=None, stdin=""):
    done = subprocess.run(command_line(arguments, via), capture_output=True, text=True, input=stdin, timeout=300 * PATIENCE,
                          env=dict(ENVIRONMENT, **(environment or {})))
    assert status in (None, done.returncode), "exit status %d\n%s%s" % (done.returncode, done.stdout, done.stderr)
    return done


def tool(*arguments, **options):
    return json.loads(run("--json", *arguments, **options).stdout)


def refusal(*arguments, **options):
    return tool(*arguments, status=1, **options)["error"]


class Running(contextlib.ExitStack):
    """The tool in the background, with --json."""

    def __init__(self, *arguments, via=None, environment=None):
        super().__init__()
        self.out, self.err = (self.enter_context(tempfile.NamedTemporaryFile("r")) for _ in range(2))
        with open(self.out.name, "w") as out, open(self.err.name, "w") as err:
            self.process = subprocess.Popen(command_line(["--json", *arguments], via), stdout=out, stderr=err,
                                            env=dict(ENVIRONMENT, **(environment or {})))
        self.callback(self.process.wait)
        self.callback(self.process.kill)

    def results(self):
        self.out.seek(0)
        return [json.loads(line) for line in self.out if line.endswith("\n")]

    def events(self):
        return [result["event"] for result in self.results()]

    def wait_event(self, event, after=0):
        wait_for(lambda: event in self.events()[after:], 60, what="the event " + event)

    def progress(self):
        self.err.seek(0)
        return self.err.read()

    def wait(self, sig=None):
        if sig:
            self.process.send_signal(sig)
        return self.process.wait(120 * PATIENCE)


def empty_nodes(start, count, kind="keel", config=None):
    return [start_node(start, kind, dict(STEADY, **(config or {}))) for _ in range(count)]


def created(start, count, replicas=0, kind="keel", config=None):
    """The first nodes are the primaries."""
    nodes = empty_nodes(start, count, kind, config)
    tool("create", "--replicas", replicas, *map(at, nodes))
    return nodes


def slot_map(node):
    return {name: line.slots for name, line in view(node).items()}


def key_count(node):
    with node.client() as c:
        return c("DBSIZE")


def skewed_keys(counts):
    """Key names, with counts[i] of them in the i-th of as many equal slot ranges."""
    left, names, number = list(counts), [], 0
    while any(left):
        name, number = "key:%d" % number, number + 1
        part = slot_of(name) * len(counts) // 16384
        if left[part]:
            left[part] -= 1
            names.append(name)
    return names


def store(nodes, names, size=100):
    data = {name: name.encode().ljust(size, b".") for name in names}
    with Router(nodes) as c:
        assert set(c.many(["SET", name, value] for name, value in data.items())) == {"OK"}
    return data


def within_10_percent(loads):
    mean = sum(loads) / len(loads)
    return all(abs(load - mean) <= 0.1 * mean for load in loads)


@contextlib.contextmanager
def traffic(nodes, commands):
    """Sends the commands again and again. Yields a list that has an entry for each completed round."""
    stop, rounds, failures = threading.Event(), [], []

    def send():
        try:
            with Router(nodes) as c:
                while not stop.wait(0.005):
                    rounds.append([reply for reply in c.many(commands) if isinstance(reply, keel.Error)])
        except Exception as failure:
            failures.append(failure)
    thread = threading.Thread(target=send)
    thread.start()
    try:
        wait_for(lambda: rounds or failures)
        yield rounds
    finally:
        stop.set()
        thread.join()
    assert not failures and not any(rounds)
