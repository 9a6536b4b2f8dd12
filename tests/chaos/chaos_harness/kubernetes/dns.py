# SPDX-License-Identifier: BSD-3-Clause
"""The names of the pods, in a hosts file for each pod and one for the clients.

A pod sees its own name at once, because the kubelet writes it to /etc/hosts. All others see a change after a delay, as they
do through a DNS cache.
"""
import threading
from pathlib import Path

from .. import sandbox
from ..network import write_hosts_file


class Dns:
    def __init__(self, delay_seconds: float) -> None:
        self._delay_seconds = delay_seconds
        self._lock = threading.Lock()
        self._records: dict[str, tuple[int, str | None]] = {}  # by name: the number of the change, and the address
        self._changes = 0
        self._own_lines: dict[str, str] = {}
        self._write_files()

    def hosts_file(self, name: str, address: str) -> Path:
        """Creates the /etc/hosts of a new pod."""
        with self._lock:
            self._own_lines[name] = f"{address} {name} {name.partition('.')[0]}"
            self._path(name).touch()
            self._write_files()
        return self._path(name)

    def publish(self, name: str, address: str | None) -> None:
        with self._lock:
            self._changes += 1
            timer = threading.Timer(self._delay_seconds, self._apply, (name, self._changes, address))
        timer.daemon = True
        timer.start()

    def _apply(self, name: str, change: int, address: str | None) -> None:
        with self._lock:
            if name not in self._records or self._records[name][0] < change:
                self._records[name] = change, address
                self._write_files()

    def _write_files(self) -> None:
        lines = {name: f"{address} {name}" for name, (_, address) in self._records.items() if address}
        write_hosts_file(sandbox.HOSTS, list(lines.values()))
        for name, own_line in self._own_lines.items():
            write_hosts_file(self._path(name), [own_line, *(line for other, line in lines.items() if other != name)])

    @staticmethod
    def _path(name: str) -> Path:
        return sandbox.ROOT / f"{name}.hosts"
