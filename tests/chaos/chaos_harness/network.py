# SPDX-License-Identifier: BSD-3-Clause
"""A routed network. Each host has a network namespace and a veth pair to the sandbox, which is the router.

Clients run on the router, so they reach both sides of a partition. A partition drops packets silently.
"""
import itertools
import os
from collections.abc import Iterable
from pathlib import Path

from . import delay_line, sandbox

DOMAIN = "chaos.test"
HOSTS_FILE_BYTES = 4096
DELAY_TABLE = 100


def write_hosts_file(path: Path, lines: list[str]) -> None:
    # The file is a bind mount, so it cannot be replaced. One write of a constant size never shows a truncated file.
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), "\n".join(["127.0.0.1 localhost", *lines]).encode().ljust(HOSTS_FILE_BYTES, b"\n"), 0)


class Network:
    def __init__(self, ipv6: bool, publishes_names: bool = True) -> None:
        self._publishes_names = publishes_names
        self._ipv6 = ipv6
        self._numbers = itertools.count(1)
        self._devices: dict[str, str] = {}
        self._addresses: dict[str, str] = {}
        self._device_numbers = itertools.count(1)
        self._rules: list[str] = []
        Path("/proc/sys/net", "ipv6/conf/all/forwarding" if ipv6 else "ipv4/ip_forward").write_text("1")
        if ipv6:
            self._ip("link set lo up", "address add fd77::ffff/128 dev lo", "route add blackhole fd77::/64")
        else:
            self._ip("link set lo up", "address add 10.77.0.254/32 dev lo", "route add blackhole 10.77.0.0/24")

    def new_address(self) -> str:
        return f"fd77::{next(self._numbers)}" if self._ipv6 else f"10.77.0.{next(self._numbers)}"

    def address(self, host: str) -> str:
        return self._addresses[host]

    def attach(self, host: str, address: str) -> None:
        """Creates the host with a new network stack, as for a new container."""
        device = self._devices[host] = f"veth{next(self._device_numbers)}"
        self._addresses[host] = address
        if self._ipv6:
            router = [f"address add fe80::1/64 dev {device} nodad"]
            own = [f"address add {address}/128 dev eth0 nodad", "address add fe80::2/64 dev eth0 nodad",
                   "route add default via fe80::1 dev eth0"]
        else:
            router = []
            own = [f"address add {address}/32 dev eth0", "route add default via 10.77.0.254 dev eth0 onlink"]
        self._ip(f"netns add {host}", f"link add name {device} type veth peer name eth0 netns {host}", f"link set {device} up",
                 *router, f"route add {address} dev {device}")
        self._ip("link set lo up", "link set eth0 up", *own, host=host)
        self._write_hosts_file()

    def detach(self, host: str) -> str:
        """Removes the host and its name. Returns the address that it had."""
        self._ip(f"link delete {self._devices.pop(host)}", f"netns delete {host}")
        self._write_hosts_file()
        return self._addresses[host]

    def command_prefix(self, host: str) -> list[str]:
        return ["nsenter", f"--net=/run/netns/{host}"]

    def partition(self, side: list[str], other_side: list[str]) -> None:
        self._drop(self._selectors(side, other_side) + self._selectors(other_side, side))

    def drop_packets(self, senders: list[str], receivers: list[str], port: int | None = None) -> None:
        """A one-way partition. With a destination port, connections that the receivers open still work."""
        self._drop(selector + (f" ipproto 6 dport {port}" if port else "") for selector in self._selectors(senders, receivers))

    def isolate_all(self) -> None:
        self._drop(f"iif {device}" for device in self._devices.values())

    def heal(self) -> None:
        self._ip(*(f"rule delete {rule} blackhole" for rule in self._rules))
        self._rules.clear()

    def delay_between(self, groups: list[list[str]], seconds: float) -> delay_line.DelayLine:
        """Delays the packets between the groups of hosts for the rest of the run. The rules of later partitions take precedence."""
        line = delay_line.DelayLine(seconds)
        selectors = [selector for pair in itertools.permutations(groups, 2) for selector in self._selectors(*pair)]
        self._ip(f"link set {delay_line.DEVICE} up", f"route add default dev {delay_line.DEVICE} table {DELAY_TABLE}",
                 *(f"rule add {selector} table {DELAY_TABLE}" for selector in selectors))
        return line

    def limit_rate(self, host: str, kilobytes_per_second: int) -> None:
        """Slows the traffic to the host."""
        sandbox.execute("tc", "qdisc", "add", "dev", self._devices[host], "root", "tbf", "rate", f"{kilobytes_per_second}kbps",
                        "burst", "4k", "latency", "2s")

    def restore_rate(self, host: str) -> None:
        sandbox.execute("tc", "qdisc", "delete", "dev", self._devices[host], "root")

    def _selectors(self, senders: list[str], receivers: list[str]) -> list[str]:
        return [f"iif {self._devices[sender]} to {self._addresses[receiver]}" for sender in senders for receiver in receivers]

    def _drop(self, selectors: Iterable[str]) -> None:
        rules = list(selectors)
        self._ip(*(f"rule add {rule} blackhole" for rule in rules))
        self._rules += rules

    def _ip(self, *lines: str, host: str | None = None) -> None:
        namespace = ["-netns", host] if host else []
        sandbox.execute("ip", "-6" if self._ipv6 else "-4", *namespace, "-batch", "-", stdin="\n".join(lines) + "\n")

    def _write_hosts_file(self) -> None:
        if self._publishes_names:
            write_hosts_file(sandbox.HOSTS, [f"{self._addresses[host]} {host}.{DOMAIN}" for host in self._devices])
