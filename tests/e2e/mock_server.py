# SPDX-License-Identifier: BSD-3-Clause
"""The listener of the mock HTTP services."""
import socketserver


class MockServer(socketserver.ThreadingTCPServer):
    """Unlike http.server.HTTPServer, it does not look up its host name."""

    allow_reuse_address = True  # a port from free_port() can have an earlier test's connections in TIME_WAIT
    daemon_threads = True
    request_queue_size = 64
