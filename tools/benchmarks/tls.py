# SPDX-License-Identifier: BSD-3-Clause
"""The certificate and the environment of TLS benchmarks."""
import os
import subprocess
from pathlib import Path

# For servers and clients. The host's openssl.cnf can select a slower key exchange, and only for some OpenSSL builds.
ENVIRONMENT = {"OPENSSL_CONF": "/dev/null"}


class Certificate:
    """Self-signed, with RSA 2048."""

    def __init__(self, directory: Path) -> None:
        certificate, key = str(directory / "crt"), str(directory / "key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, "-days", "2",
                        "-subj", "/CN=localhost"], check=True, capture_output=True, env={**os.environ, **ENVIRONMENT})
        self.server_settings = ["--tls-cert-file", certificate, "--tls-key-file", key, "--tls-ca-cert-file", certificate,
                                "--tls-auth-clients", "no"]
        self.client_options = ["--tls", "--cacert", certificate]  # of redis-benchmark
