# SPDX-License-Identifier: BSD-3-Clause
"""Default paths, argument types and shared options of the benchmarks."""
import argparse
import os
import shutil
from pathlib import Path
from typing import Mapping, Optional, Sequence

from .checks import RowFailed
from .machine import CORES, data_file_system, output_of

ROOT = str(Path(__file__).resolve().parents[2])
RELEASE = os.path.join(ROOT, "build", "release")
KEEL_SERVER = os.path.join(RELEASE, "keel-server")
PEERS = os.path.join(ROOT, "build", "peers")
BENCH_LOAD = os.path.join(ROOT, "tools", "bench_load")


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def add_server_options(parser: argparse.ArgumentParser, peers: Sequence[str] = ("redis88", "valkey")) -> None:
    parser.set_defaults(redis88="", valkey="")
    parser.add_argument("--server", metavar="BINARY", default=KEEL_SERVER, help="keel")
    for peer in peers:
        parser.add_argument("--" + peer, metavar="BINARY", default=os.path.join(PEERS, peer + "-server"),
                            help="default: build/peers/%s-server, from tools/newest_peers; '' for none" % peer)


def find_servers(options: argparse.Namespace, more: Optional[Mapping[str, str]] = None) -> dict[str, str]:
    """The binaries of add_server_options() and of `more`, by name. Also prints their versions and the environment."""
    servers = {}
    for name, binary in {"keel": options.server, **(more or {}), "Redis": options.redis88, "Valkey": options.valkey}.items():
        if binary or name == "keel":
            path = shutil.which(binary)
            if not path:
                raise RowFailed("%s was not found at %s; see --help" % (name, binary))
            servers[name] = os.path.abspath(path)
            print("- %s: %s" % (name, output_of(path, "--version")))
    print("- %d cores, load average %.1f, data on %s; %d rounds" % (len(CORES), os.getloadavg()[0], data_file_system(), options.rounds))
    return servers
