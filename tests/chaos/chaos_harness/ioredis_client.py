# SPDX-License-Identifier: BSD-3-Clause
"""An application client that uses ioredis, in a Node.js process (ioredis_client.js). It sends no WAIT."""
import json
import subprocess
from pathlib import Path

from . import config
from .clients import TIMEOUT_SECONDS, Client, Command, ErrorReply, access_to
from .deployment import Deployment


class IoredisClient(Client):
    def __init__(self, deployment: Deployment, library: Path) -> None:
        super().__init__(access_to(deployment))
        options = deployment.options
        settings = {
            "library": str(library), "mode": "cluster" if options.cluster else "sentinel" if options.sentinels else "plain",
            "group": config.GROUP, "port": config.PORT, "family": 6 if options.ipv6 else 4, "timeout": int(1000 * TIMEOUT_SECONDS),
            "credentials": config.credentials(options, "app"),
            "tls": {"certificate": str(config.CERTIFICATE), "key": str(config.KEY)} if options.tls else None,
        }
        self._process = subprocess.Popen(["node", Path(__file__).with_suffix(".js"), json.dumps(settings)], stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE, text=True)

    def send(self, commands: list[Command]) -> object:
        assert self._process.stdin and self._process.stdout
        print(json.dumps({"commands": commands, "hosts": self._discover()}), file=self._process.stdin, flush=True)
        answer = json.loads(self._process.stdout.readline())
        if "error" in answer:
            raise (ErrorReply if answer["fromServer"] else ConnectionError)(answer["error"])
        return answer["reply"]
