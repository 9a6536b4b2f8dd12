# SPDX-License-Identifier: BSD-3-Clause
"""The distribution's redis_exporter, with its default options, reports the keys of a server."""
import http.client
import shutil
import subprocess

import pytest

from keel import free_port, keel_only, plain_only, wait_for
from site_harness import form_group

EXPORTER = shutil.which("prometheus-redis-exporter")
pytestmark = [plain_only, pytest.mark.skipif(not EXPORTER, reason="needs redis_exporter")]


def scrape(port):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        connection.request("GET", "/metrics")
        return set(connection.getresponse().read().decode().splitlines())
    except ConnectionRefusedError:
        return None
    finally:
        connection.close()


def exported_lines(server):
    port = free_port()
    with subprocess.Popen([EXPORTER, "-redis.addr=redis://127.0.0.1:%d" % server.port,
                           "-web.listen-address=127.0.0.1:%d" % port]) as exporter:
        try:
            return wait_for(lambda: scrape(port))
        finally:
            exporter.kill()


def test_the_exporter_counts_keys(server, c):
    c.pipeline([["SET", i, i] for i in range(53)] + [["EXPIRE", 0, 3600], ["SELECT", 3], ["SET", "key", 1]])
    expected = {"redis_up 1", 'redis_db_keys{db="db0"} 53', 'redis_db_keys_expiring{db="db0"} 1', 'redis_db_keys{db="db3"} 1'}
    assert not expected - exported_lines(server)


@keel_only
def test_the_exporter_reads_a_site_with_a_stopped_link(start):
    eu, us = form_group(start)
    assert eu("SET", "s:1", 1) == us("SITE", "LEAVE") == us("SITE", "CREATE", "s:") == "OK"
    eu.wait_link(us, "stopped", "different groups")
    assert {"redis_up 1", 'redis_db_keys{db="db0"} 1'} <= exported_lines(eu.server)
