# SPDX-License-Identifier: BSD-3-Clause
"""Reads LATENCY REQUESTS."""
import time
import types

DELAY_US = 50_000


def inject_delay():
    """Longer than DELAY_US, because the server's cycle counter is calibrated only roughly."""
    time.sleep(1.2 * DELAY_US / 1e6)


def parse(reply):
    fields = {name.decode(): value.decode() if isinstance(value, bytes) else value for name, value in zip(reply[::2], reply[1::2])}
    trace = types.SimpleNamespace(**fields, usec={})
    end = 0
    for name, offset, duration in trace.phases:
        assert offset == end, trace
        end += duration
        trace.usec[name.decode()] = trace.usec.get(name.decode(), 0) + duration
    assert end == trace.duration_usec, trace
    return trace


def traces(server, **wanted):
    """The recorded requests that have these fields, the slowest first. `usec` is the total time of each phase."""
    with server.client() as client:
        found = map(parse, client("LATENCY", "REQUESTS", -1))
    return [trace for trace in found if wanted.items() <= vars(trace).items()]
