# SPDX-License-Identifier: BSD-3-Clause
"""Helpers for tests of namespaces."""
from keel import info_of, parse_info, wait_for
from resp import Error

MB = 1024 * 1024
VALUE = b"v" * 1000


def start_with(start, *lines, config=None, **more):
    """A server with these `namespace` lines."""
    return start({**(config or {}), "namespace": list(lines)}, **more)


def usage(client):
    return parse_usage(client("INFO", "namespaces"))


def parse_usage(info):
    """The reply to INFO namespaces, as name -> field -> value."""
    def parse(line):
        return {name: int(value) if value.isdigit() else value for name, value in (pair.split("=") for pair in line.split(","))}
    return {name.removeprefix("namespace_"): parse(line) for name, line in parse_info(info).items()}


def wait_until_scanned(client):
    wait_for(lambda: not any(space["scanning"] for space in usage(client).values()), 30)


def check(client):
    """The counts and indexes match a full scan."""
    assert client("DEBUG", "NAMESPACES") == "OK"


def write(client, prefix, numbers, *options):
    """Returns the errors."""
    numbers = list(numbers)
    replies = []
    for at in range(0, len(numbers), 200):
        replies += client.pipeline([["SET", "%s%d" % (prefix, i), VALUE, *options] for i in numbers[at:at + 200]])
    return [reply for reply in replies if isinstance(reply, Error)]


def existing(client, prefix, numbers):
    return client("EXISTS", *["%s%d" % (prefix, i) for i in numbers])


def limit_server(client, more_bytes):
    assert client("CONFIG", "SET", "maxmemory", int(info_of(client)["used_memory"]) + more_bytes) == "OK"
