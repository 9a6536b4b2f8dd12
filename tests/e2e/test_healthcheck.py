# SPDX-License-Identifier: BSD-3-Clause
"""The health check of the container image, run against servers outside a container."""
import os
import shutil
import signal
import subprocess

import pytest

import certificates
from keel import ROOT, free_port, keel_only, plain_only

pytestmark = [keel_only, plain_only, pytest.mark.skipif(not shutil.which("ss"), reason="ss (iproute2) is not installed")]


def is_healthy(server):
    return subprocess.run([os.path.join(ROOT, "packaging/healthcheck"), str(server.pid)], timeout=60).returncode == 0


def test_a_server_on_any_port_is_healthy_until_it_stalls(start):
    server = start({"requirepass": "secret"})
    assert is_healthy(server)
    os.kill(server.pid, signal.SIGSTOP)
    assert not is_healthy(server)


def test_a_server_with_only_a_unix_socket_is_healthy(start, tmp_path):
    assert is_healthy(start({"port": 0, "unixsocket": tmp_path / "s"}))


def test_a_server_with_only_tls_is_healthy(start, request):
    authority = certificates.Authority()
    request.addfinalizer(authority.remove)
    authority.issue("server")
    server = start(certificates.directives(authority, free_port()), ready=False)
    server.wait_log("Ready to accept")
    assert is_healthy(server)


def test_a_loading_server_is_healthy(start):
    server = start({"key-load-delay": 1000, "loading-process-events-interval-bytes": 1024})
    with server.client() as c:
        c.pipeline([["DEBUG", "POPULATE", 60000], ["SAVE"]])
    server.kill()
    server.wait_exit()
    assert is_healthy(server.start(ready="loading"))
    assert server.info("persistence")["loading"] == "1"
