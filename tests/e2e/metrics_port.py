# SPDX-License-Identifier: BSD-3-Clause
"""A client of the metrics port, and a parser of Prometheus' text format."""
import base64
import collections
import http.client
import json
import re

from keel import free_port, hang_timeout

Response = collections.namedtuple("Response", "status headers text")


def port_of(server):
    """Also for a Sentinel, and for a server that needs a password."""
    return int(re.findall(r"Serving metrics and the dashboard on https?://.*:(\d+)/", server.log())[-1])


def monitored(config=None):
    return dict(config or {}, **{"metrics-port": free_port()})


def enable(*servers):
    for server in servers:
        with server.client() as c:
            assert c("CONFIG", "SET", "metrics-port", free_port()) == "OK"


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(("%s:%s" % (user, password)).encode()).decode()}


def get(server, path, headers=None, method="GET", host="127.0.0.1", tls=None, source=None):
    options = dict(timeout=hang_timeout(10), source_address=(source, 0) if source else None)
    if tls:
        connection = http.client.HTTPSConnection(host, port_of(server), context=tls, **options)
    else:
        connection = http.client.HTTPConnection(host, port_of(server), **options)
    try:
        connection.request(method, path, headers=headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read().decode())
    finally:
        connection.close()


def get_ok(server, path, **options):
    response = get(server, path, **options)
    assert response.status == 200, response.text
    return response.text


def api(server, name, **options):
    return json.loads(get_ok(server, "/api/" + name, **options))


def scrape(server, **options):
    """{'name{label="value"}': number}"""
    lines = [line.rsplit(" ", 1) for line in get_ok(server, "/metrics", **options).split("\n") if line and line[0] != "#"]
    samples = {series: float(value) for series, value in lines}
    assert len(samples) == len(lines), "duplicate series"
    return samples


def family(samples, name):
    """The samples of one metric, by their labels."""
    return {series[len(name):]: value for series, value in samples.items() if series.partition("{")[0] == name}


def problems(server, **options):
    return {problem["id"] for problem in api(server, "status", **options)["problems"]}


def is_ready(server):
    response = get(server, "/readyz")
    assert (response.status, response.text) in ((200, "ok\n"), (503, "not ready\n"))
    return response.status == 200
