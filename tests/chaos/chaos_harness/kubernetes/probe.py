# SPDX-License-Identifier: BSD-3-Clause
"""An HTTP probe of a container, with its period and thresholds. The defaults are those of Kubernetes."""
import http.client
import time

from .manifests import Object, container_port


class Probe:
    def __init__(self, container: Object, kind: str, address: str, is_passing: bool) -> None:
        self.is_passing = is_passing
        self._spec = container[kind]
        self._address = address
        self._port = container_port(container, self._spec["httpGet"]["port"])
        self._next_time = time.monotonic() + self._spec.get("initialDelaySeconds", 0)
        self._successes = self._failures = 0

    @property
    def has_failed(self) -> bool:
        return bool(self._failures >= self._spec.get("failureThreshold", 3))

    def run_if_due(self) -> None:
        if time.monotonic() < self._next_time:
            return
        self._next_time = time.monotonic() + self._spec.get("periodSeconds", 10)
        self._successes, self._failures = (self._successes + 1, 0) if self.request() else (0, self._failures + 1)
        if self._successes >= self._spec.get("successThreshold", 1):
            self.is_passing = True
        elif self.has_failed:
            self.is_passing = False

    def request(self) -> bool:
        connection = http.client.HTTPConnection(self._address, self._port, timeout=self._spec.get("timeoutSeconds", 1))
        try:
            connection.request("GET", self._spec["httpGet"]["path"], headers={"User-Agent": "kube-probe/1.34", "Connection": "close"})
            return 200 <= connection.getresponse().status < 400
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()
