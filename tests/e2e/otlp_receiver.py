# SPDX-License-Identifier: BSD-3-Clause
"""An OTLP/HTTP receiver on loopback. It validates keel's requests against the specification, and can play faults."""
import collections
import contextlib
import http.server
import json
import re
import secrets
import socket
import threading
import time

from keel import wait_for
from mock_server import MockServer

INTERNAL, SERVER, CLIENT = 1, 2, 3
HANG = "hang"  # as a response
Request = collections.namedtuple("Request", "path headers body time port")
Span = collections.namedtuple("Span", "trace id parent name kind start end attributes is_error resource")


class Parent:
    """A span of an application."""

    def __init__(self, flags="01"):
        self.trace, self.id = secrets.token_hex(16), secrets.token_hex(8)
        self.header = f"00-{self.trace}-{self.id}-{flags}"

    def send(self, client, *command):
        assert client("CLIENT", "TRACEPARENT", self.header) == "OK"
        client.send(*command)
        return self


def response(status, body=b"{}", *headers, content_type="application/json"):
    body = body if isinstance(body, bytes) else json.dumps(body).encode()
    lines = [f"HTTP/1.1 {status} Reason", f"Content-Type: {content_type}", f"Content-Length: {len(body)}", *headers, "", ""]
    return "\r\n".join(lines).encode() + body


def _value(value):
    (kind, content), = value.items()
    if kind == "arrayValue":
        return [_value(element) for element in content["values"]]
    assert isinstance(content, str), value
    return {"stringValue": str, "intValue": int}[kind](content)


def _attributes(owner):
    attributes = {pair["key"]: _value(pair["value"]) for pair in owner["attributes"]}
    assert len(attributes) == len(owner["attributes"]) and "" not in attributes, owner
    return attributes


def _span(fields, resource):
    for name, digits in ("traceId", 32), ("spanId", 16), ("parentSpanId", 16):
        assert name not in fields or (re.fullmatch("[0-9a-f]{%d}" % digits, fields[name]) and int(fields[name], 16)), fields
    start, end = (int(fields[name], 10) for name in ("startTimeUnixNano", "endTimeUnixNano"))
    span = Span(fields["traceId"], fields["spanId"], fields.get("parentSpanId"), fields["name"], fields["kind"], start, end,
                _attributes(fields), fields.get("status") == {"code": 2}, resource)
    assert span.name and span.kind in (INTERNAL, SERVER, CLIENT) and start <= end and abs(start / 1e9 - time.time()) < 3600, span
    assert span.is_error == ("error.type" in span.attributes), span
    return span


def _spans(request):
    assert request.headers["Content-Type"] == "application/json"
    group, = json.loads(request.body.decode("utf-8"))["resourceSpans"]
    scope, = group["scopeSpans"]
    assert scope["spans"] and scope["scope"]["name"]
    if scope["scope"]["name"] == "keel":  # a real collector would ignore a misspelled field
        known = set("traceId spanId parentSpanId name kind startTimeUnixNano endTimeUnixNano attributes status".split())
        assert all(fields.keys() <= known for fields in scope["spans"])
    resource = _attributes(group["resource"])
    return [_span(fields, resource) for fields in scope["spans"]]


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self):
        with contextlib.suppress(OSError):
            super().handle()

    def read_chunks(self):
        while size := int(self.rfile.readline(), 16):
            yield self.rfile.read(size + 2)[:-2]
        self.rfile.readline()

    def do_POST(self):
        receiver, size = self.server, self.headers["Content-Length"]
        body = self.rfile.read(int(size)) if size else b"".join(self.read_chunks())
        if size and len(body) < int(size):
            return
        request = Request(self.path, self.headers, body, time.monotonic(), self.client_address[1])
        reply = receiver.responses.popleft() if receiver.responses else None
        receiver.requests.append(request)
        if reply is None:
            receiver.accepted.append(request)
            reply = response(200)
        elif reply is HANG:
            self.rfile.read()
            reply = b""
        self.close_connection = b"Content-Length" not in reply or receiver.closes_connections
        self.wfile.write(reply)  # last: the test may continue as soon as keel has the response


class Receiver(MockServer):
    """The next requests get the raw `responses`. All others are accepted."""

    def __init__(self, host="127.0.0.1", port=0, tls=None):
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host, port), _Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.port = self.socket.getsockname()[1]
        self.url = "%s://%s:%d" % ("https" if tls else "http", f"[{host}]" if ":" in host else host, self.port)
        self.responses, self.accepted = collections.deque(), collections.deque()
        self.requests = []
        self.closes_connections = False
        self._spans = {}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
        self.spans()

    def spans(self):
        while self.accepted:
            for span in _spans(self.accepted.popleft()):
                assert self._spans.setdefault(span.id, span) == span  # a retry may repeat it
        return list(self._spans.values())

    def children(self, parent, count=1, kind=None):
        """Waits for at least `count`, and returns them by start time."""
        def found():
            return [span for span in self.spans() if (span.trace, span.parent) == (parent.trace, parent.id) and kind in (None, span.kind)]
        wait_for(lambda: len(found()) >= count, 30, what=f"{count} children of {parent}")
        return sorted(found(), key=lambda span: (span.start, span.end))
