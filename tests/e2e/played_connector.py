# SPDX-License-Identifier: BSD-3-Clause
"""A connector of a backing store that a test drives step by step, so that each race happens in a chosen order."""
import metrics_port
from keel import wait_for
from resp import encode

NEVER = 600000  # as a timeout or lifetime: longer than any test


def store_line(name, options="", mode="read-through"):
    """The prefix is `name:`. Nothing depends on time, unless the options say so."""
    return f"{name} {name}: {mode} fresh {NEVER} absent {NEVER} timeout {NEVER} {options}"


def send_all(client, *requests):
    client.send_raw(b"".join(encode(*request.split()) for request in requests))


def queue(client, *requests):
    assert client.pipeline([["MULTI"], *map(str.split, requests)]) == ["OK"] + ["QUEUED"] * len(requests)


def wait_blocked(server, count):
    wait_for(lambda: server.info("clients")["blocked_clients"] == str(count))


class PlayedConnector:
    def __init__(self, server, name):
        self.server = server
        self.name = name
        self.client = server.client()
        server.at_end(self.client.close)

    def jobs(self, *options):
        return self.client("STORE", "NEXT", self.name, *options)

    def take(self, key=None):
        """Waits for a job, and returns its id."""
        (job, kind, found), = self.jobs("BLOCK", 0)
        assert kind == b"load" and key in (None, found)
        return job

    def done(self, job, *result):
        return self.client("STORE", "DONE", job, *result)

    def answer(self, *result):
        assert self.done(self.take(), *result) == 1

    def serve(self, client, request, *result):
        """The reply to a request that needs one load."""
        client.send(*request)
        self.answer(*result)
        return client.read()

    def invalidate(self, *keys):
        return self.client("STORE", "INVALIDATE", self.name, *keys)

    def open_breaker(self, client, key):
        """The reply to the GET whose load has failed five times."""
        client.send("GET", key)
        for _ in range(5):
            self.answer("FAILED", "connection refused")
        return client.read()

    def info(self):
        pairs = (field.split("=") for field in self.server.info("stores")["store_" + self.name].split(","))
        return {name: int(value) if value.isdigit() else value for name, value in pairs}

    def problems(self):
        """The server's health problems that concern any store."""
        return {name for name in metrics_port.problems(self.server) if name.startswith("store_")}

    def wait_info(self, **expected):
        wait_for(lambda: expected.items() <= self.info().items(), what=f"{expected} in {self.info()}")
