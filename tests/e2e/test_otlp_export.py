# SPDX-License-Identifier: BSD-3-Clause
"""otlp-endpoint: the spans, and collectors that are slow, dead or refuse them."""
import email.utils
import ssl
import time

import pytest

import certificates
import metrics_port
import surroundings
from keel import config_get, free_port, keel_only, wait_for
from migrations import wait_until_blocked
from otlp_receiver import HANG, INTERNAL, SERVER, Parent, Receiver, response
from request_phases import DELAY_US, inject_delay

pytestmark = keel_only
CONFIG = {"trace-slower-than": -1, "enable-protected-configs": "yes"}


@pytest.fixture
def receiver():
    with Receiver() as result:
        yield result


@pytest.fixture(scope="module")
def shared_server(start_for_file):
    return start_for_file(metrics_port.monitored(CONFIG))


@pytest.fixture
def server(shared_server, receiver):
    configure(shared_server, otlp_endpoint=receiver.url)
    with shared_server.client() as c:
        assert c.pipeline([["FLUSHALL"], ["CONFIG", "RESETSTAT"]]) == ["OK", "OK"]
    yield shared_server
    configure(shared_server, otlp_endpoint="", otlp_headers="", otlp_resource_attributes="", trace_key_names="no",
              trace_sample_rate=0, trace_slower_than=-1)


def configure(server, **settings):
    with server.client() as c:
        assert c("CONFIG", "SET", *(word for name, value in settings.items() for word in (name.replace("_", "-"), value))) == "OK"


def traced(server, *command):
    with server.client() as c:
        parent = Parent().send(c, *(command or ["PING"]))
        c.read()
    return parent


def counters(server):
    return {name.split("_")[1]: int(value) for name, value in server.info("stats").items() if name.startswith("otlp_") and value.isdigit()}


def settled(server):
    """The counters other than 0, once the queue is empty."""
    wait_for(lambda: counters(server)["queued"] == 0, 40, 0.05)
    return {name: value for name, value in counters(server).items() if value}


def trace_many(c, count):
    assert c.pipeline([["CLIENT", "TRACEPARENT", Parent().header], ["EXISTS", "k"]] * count) == ["OK", 0] * count


# ---- Spans

def test_a_request_is_a_server_span(server, c, receiver):
    c.pipeline([["SELECT", 3], ["CLIENT", "SETNAME", "worker"]])
    port = int(dict(field.split(b"=", 1) for field in c("CLIENT", "INFO").split())[b"addr"].split(b":")[1])
    span, = receiver.children(Parent().send(c, "OBJECT", "ENCODING", "k"))
    assert (span.name, span.kind, span.is_error) == ("OBJECT ENCODING", SERVER, False)
    assert span.attributes == {"db.system.name": "redis", "db.namespace": "3", "db.operation.name": "OBJECT ENCODING",
                               "client.address": "127.0.0.1", "client.port": port, "user.name": "default", "keel.client.name": "worker"}
    assert (span.resource["service.name"], span.resource["service.instance.id"]) == ("keel", server.info("server")["run_id"])
    assert receiver.requests[0].path == "/v1/traces"
    assert settled(server) == {"exported": 1}


def test_a_slow_request_is_a_root_whose_phases_fill_it(server, c, receiver):
    configure(server, trace_slower_than=DELAY_US)
    client_id = c("CLIENT", "ID")
    c.send("WAIT", 1, 0)
    wait_until_blocked(server, 1)
    inject_delay()
    with server.client() as other:
        assert [other("CLIENT", "UNBLOCK", client_id), c.read()] == [1, 0]
    configure(server, trace_slower_than=-1)  # a preempted INFO would add a span
    assert settled(server) == {"exported": len(receiver.spans())}
    span, = (span for span in receiver.spans() if span.name == "WAIT")
    phases = receiver.children(span, kind=INTERNAL)
    assert span.parent is None
    assert [span.start, *(phase.end for phase in phases)] == [*(phase.start for phase in phases), span.end]
    assert sum(phase.end - phase.start for phase in phases if phase.name == "acknowledgements") >= DELAY_US * 1000


def test_spans_have_no_user_data(server, receiver):
    for code, *command in [(None, "SET", "secret-key", "secret"), ("WRONGTYPE", "LPUSH", "secret-key", "secret"), ("ERR", "secret"),
                           ("WRONGPASS", "AUTH", "secret", "secret"), ("ERR", "EVAL", "return redis.error_reply('ERR secret')", 0)]:
        span, = receiver.children(traced(server, *command))
        assert span.attributes.get("error.type") == span.attributes.get("db.response.status_code") == code
    assert not any(b"secret" in request.body.lower() for request in receiver.requests)


def test_key_names_may_have_any_bytes(server, receiver):
    configure(server, trace_key_names="yes")
    span, = receiver.children(traced(server, "MGET", b'\xff\0"\\', "größe", "", "€" * 5000))
    *keys, truncated = span.attributes["keel.keys"]
    assert keys == ['\\xff\\x00"\\', "größe", ""] and truncated.startswith("€") and len(truncated) < 128


# ---- Settings and connections

def test_path_headers_and_resource(server, receiver):
    configure(server, otlp_endpoint=receiver.url + "/otlp?a=b", otlp_headers="Authorization=Basic%20c2VjcmV0==, X-Org=a%2Cb",
              otlp_resource_attributes='service.name=cache,zone"=1,zone"=2')
    span, = receiver.children(traced(server))
    request, = receiver.requests
    assert (request.path, request.headers["Authorization"], request.headers["X-Org"]) == ("/otlp?a=b", "Basic c2VjcmV0==", "a,b")
    assert (span.resource["service.name"], span.resource['zone"']) == ("cache", "2")
    assert "c2VjcmV0" not in server.log() + str(server.info())


def test_invalid_settings_change_nothing(server, c, receiver):
    address = f"127.0.0.1:{receiver.port}"
    invalid = {"otlp-endpoint": [address, "grpc://" + address, "http://", f"http://me:secret@{address}", f"http://{address}/a b",
                                 f"http://{address}x", f"http://127.0.0.1:{receiver.port + 65536}"],
               "otlp-headers": ["secret", "=secret", "a b=secret", "a=secret%0D%0Ab: c", "a=secret%2", "Content-Length=1"],
               "otlp-resource-attributes": ["a", "a=" + "x" * 20000]}
    for name, values in invalid.items():
        before = config_get(c, name)
        for value in values:
            error = c("CONFIG", "SET", name, value)
            assert error.code == "ERR" and "secret" not in str(error) and config_get(c, name) == before, value
    receiver.children(traced(server))


@pytest.mark.parametrize("args", [[], ["--check-config"]])
def test_a_missing_ca_file_stops_the_start(start, receiver, args):
    server = start({"otlp-endpoint": f"https://127.0.0.1:{receiver.port}", "otlp-ca-cert-file": "missing.crt"}, args=args, ready=False)
    assert server.wait_exit() == 1 and "missing.crt" in server.stderr()


def test_a_connection_is_kept_until_the_collector_closes_it(server, receiver):
    for receiver.closes_connections in (False, True, True):
        traced(server)
        settled(server)
    first, second, third = (request.port for request in receiver.requests)
    assert first == second != third


def test_ipv6_and_host_names(private_network, start):
    server = start(CONFIG, surroundings=[surroundings.Hosts("::1 collector.test", "127.0.0.1 collector.test")])
    for address, host in [("::1", "[::1]"), ("::1", "collector.test"), ("127.0.0.1", "collector.test")]:
        with Receiver(address) as receiver:
            configure(server, otlp_endpoint=f"http://{host}:{receiver.port}/")
            receiver.children(traced(server))
            assert receiver.requests[0].headers["Host"] == f"{host}:{receiver.port}"
    configure(server, otlp_endpoint="http://missing.test")
    traced(server)
    server.wait_log("cannot resolve the host name")


def test_tls_verifies_the_ca_and_the_name(start, request):
    authority, other = certificates.Authority(), certificates.Authority("Other")
    request.addfinalizer(authority.remove)
    request.addfinalizer(other.remove)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue("collector", names="DNS:collector.test"))
    ca = authority.path("ca.crt")
    server = start(CONFIG, environment={"SSL_CERT_FILE": ca}, surroundings=[surroundings.Hosts("127.0.0.1 collector.test other.test")])
    with Receiver(tls=context) as receiver, server.client() as c:
        for host, file, error in [("other.test", ca, "ostname mismatch"), ("127.0.0.1", ca, "IP address mismatch"),
                                  ("collector.test", other.path("ca.crt"), "unable to get local issuer")]:
            configure(server, otlp_endpoint=f"https://{host}:{receiver.port}", otlp_ca_cert_file=file)
            traced(server)
            server.wait_log(error)
        assert not receiver.requests
        for file, total in (ca, 503), ("", 1003):
            configure(server, otlp_ca_cert_file=file)
            trace_many(c, 500)
            assert settled(server)["exported"] == len(receiver.spans()) == total


# ---- Responses

@pytest.mark.parametrize("reply", [*map(response, (429, 502, 503, 504)), b"", b"HTTP/1.1 20", b"\0\0\6\4 HTTP/2\r\n\r\n"])
def test_a_retry_sends_the_same_spans(server, receiver, reply):
    receiver.responses.append(reply)
    traced(server)
    assert settled(server) == {"exported": 1, "failed": 1}
    first, second = receiver.requests
    assert first.body == second.body


def test_other_errors_are_not_retried(server, receiver):
    for count, status in enumerate([400, 401, 408, 413, 500, 307], 1):
        receiver.responses.append(response(status, {"message": "bad\ndata"}, f"Location: {receiver.url}/other"))
        traced(server)
        assert settled(server) == {"rejected": count, "failed": count} and len(receiver.requests) == count
    server.wait_log(r"HTTP status \d+: bad\\ndata")


@pytest.mark.parametrize("body, content_type", [(b"\n<!doctype html>", "text/plain"), (b"x" * 100000, "Text/HTML; charset=utf-8")],
                         ids=["by its body", "by its type"])
def test_a_web_page_is_no_success(server, receiver, body, content_type):
    receiver.responses.append(response(200, body, content_type=content_type))
    traced(server)
    assert settled(server) == {"rejected": 1, "failed": 1} and "trace_export_failed" in metrics_port.problems(server)
    server.wait_log(f"{receiver.port}: the response is a web page")


@pytest.mark.parametrize("status, body, logged", [
    (200, b"Hello", "the response is not OTLP: Hello;"),
    (415, b"unsupported\nmedia type\n", r"HTTP status 415: unsupported\\nmedia type\. "),
    (403, {"error": "no tenant"}, 'HTTP status 403: {"error": "no tenant"}'),
    (401, b"bad Bearer hunter2", r"HTTP status 401: bad Bearer \(redacted\)\. "),
    (401, {"message": "x" * 250 + "hunter2"}, r"HTTP status 401: x{250}\(redacted\)\. "),
    (404, b"Cannot POST /v1/traces?key=hunter3", r"Cannot POST /v1/traces\?key=\(redacted\)\. "),
])
def test_the_log_has_the_start_of_a_response_without_secrets(server, receiver, status, body, logged):
    configure(server, otlp_endpoint=receiver.url + "?key=hunter3", otlp_headers="Authorization=Bearer%20hunter2")
    receiver.responses.append(response(status, body, content_type="text/plain"))
    traced(server)
    server.wait_log(f"{receiver.port}: .*{logged}")
    assert "hunter" not in server.log()


def test_backoff_grows_and_retry_after_is_obeyed(server, receiver):
    receiver.responses += [response(429, b"", "Retry-After: 1"), response(503, b"", "Retry-After: 0"), response(503, b"", "Retry-After: x")]
    traced(server)
    assert settled(server) == {"exported": 1, "failed": 3}
    for earlier, later, seconds in zip(receiver.requests, receiver.requests[1:], [1, 0.25, 0.5]):
        assert later.time - earlier.time >= seconds
    date = int(time.time()) + 3
    receiver.responses.append(response(503, b"", "Retry-After: " + email.utils.formatdate(date, usegmt=True)))
    receiver.children(traced(server))
    assert time.time() >= date


@pytest.mark.parametrize("reported, rejected", [("1", 1), (1, 1), ("0", 0), (-1, 0), ([], 0), (10**9, None)])
def test_partial_success_is_counted_and_not_retried(server, receiver, reported, rejected):
    receiver.responses.append(response(200, {"partialSuccess": {"rejectedSpans": reported, "errorMessage": "too old"}}))
    traced(server, "WAIT", 1, 1)
    result = settled(server)
    request, = receiver.requests
    sent = request.body.count(b'"spanId"')
    rejected = sent if rejected is None else rejected
    assert sent > 1 and (result.get("rejected", 0), result.get("exported", 0)) == (rejected, sent - rejected)
    server.wait_log(f"{receiver.port}: the collector rejected {rejected} of {sent} spans: too old")


def test_forms_of_a_response(server, receiver):
    partial = b'{"partialSuccess":{"rejectedSpans":1}}'
    chunked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(partial), partial)
    successes = [response(204, b""), response(200, b"[" * 9000), response(200, b" " * 100000)]
    rejections = [chunked, b"HTTP/1.0 200 OK\r\n\r\n" + partial, b"HTTP/1.1 100 Continue\r\n\r\n" + response(400)]
    for reply in successes + rejections:
        receiver.responses.append(reply)
        traced(server)
        settled(server)
    assert settled(server) == {"exported": 3, "rejected": 3, "failed": 3} and len(receiver.requests) == 6


# ---- Outages

def test_a_dead_collector_costs_a_bounded_queue(server, c):
    port = free_port()
    configure(server, otlp_endpoint=f"http://127.0.0.1:{port}")
    before = int(server.info("memory")["used_memory"])
    for _ in range(20):
        trace_many(c, 1000)
    assert int(server.info("memory")["used_memory"]) - before < 6 << 20
    assert c.pipeline([["CONFIG", "SET", "maxmemory", before + (3 << 20)], ["SET", "key", 1]]) == ["OK", "OK"]
    server.wait_log(f"{port}: Connection refused")
    assert "trace_export_failed" in metrics_port.problems(server)
    with Receiver(port=port) as receiver:
        result = settled(server)
        assert 0 < result["exported"] == len(receiver.spans()) == 20000 - result["dropped"]
    server.wait_log(f"{port} accepts traces again")
    assert "trace_export_failed" not in metrics_port.problems(server)


@pytest.mark.parametrize("reply", [HANG, response(503, b"", "Retry-After: 3000")], ids=["hung", "throttling"])
def test_nothing_waits_for_a_slow_collector(start, receiver, reply, time_limit):
    def stall():
        count = len(receiver.requests)
        configure(server, otlp_endpoint=receiver.url)
        parent = traced(server)
        wait_for(lambda: len(receiver.requests) > count)
        return parent
    server = start(CONFIG)
    receiver.responses += [reply] * 100
    began = time.monotonic()
    parent = stall()
    with server.client() as c, Receiver() as working:
        c.pipeline([["SET", "k", "v"], ["BGSAVE"]])
        wait_for(lambda: server.info("persistence")["rdb_changes_since_last_save"] == "0")
        configure(server, otlp_endpoint=working.url)
        assert settled(server)["exported"] == len(working.children(parent)) == 1
    stall()
    configure(server, otlp_endpoint="")
    traced(server)
    assert settled(server)["dropped"] == 1
    stall()
    server.expect_exit = True
    server.kill()
    assert server.wait_exit() == 0
    time_limit(time.monotonic() - began, 5, "three stalled requests")


def test_a_request_without_a_response_times_out(server, receiver):
    receiver.responses.append(HANG)
    traced(server)
    assert settled(server) == {"exported": 1, "failed": 1}


def test_a_shutdown_sends_the_last_spans(start, receiver):
    def arrives():  # on a loaded machine, the server may give up first
        server = start({**CONFIG, "otlp-endpoint": receiver.url})
        with server.client() as c:
            Parent().send(c, "PING")
            server.expect_exit = True
            c.send("SHUTDOWN", "NOSAVE")
            assert server.wait_exit() == 0
        return receiver.spans()
    wait_for(arrives, 30)
