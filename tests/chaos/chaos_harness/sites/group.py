# SPDX-License-Identifier: BSD-3-Clause
"""Three sites. Two are voter groups, and the third is another one or a single server.

The packets between sites are always delayed, and the clocks of all nodes differ. Keys without PREFIX are local, so the
usual workload runs at the first site only.
"""
import itertools
import random
import re

from .. import config
from ..delay_line import TUN
from ..deployment import Shard
from ..node import Node
from ..voter_group import VoterGroup
from ..wall_clock import WallClock, find_compiler

NAMES = ("eu", "us", "ap")
PREFIX = "shared:"
MAX_CLOCK_OFFSET_SECONDS = 2  # in both directions, so within the default site-max-clock-skew


def missing_requirement() -> str | None:
    return None if TUN.exists() and find_compiler() else f"tools/chaos --sites needs {TUN} and a C compiler"


def hosts(*sites: Shard) -> list[str]:
    return [node.name for site in sites for node in site.members]


def links_of(node: Node) -> list[str]:
    return [value for name, value in node.info("sites").items() if re.fullmatch(r"site\d+", name)]


class SiteGroup(VoterGroup):
    refusals: frozenset[str] = frozenset()  # error codes that only the present step explains

    def create(self) -> None:
        assert self.options.sites
        for size in 3, 3, (3 if self.options.sites.third == "voters" else 1):
            members = [self.new_node() for _ in range(size)]
            self.shards.append(Shard(members, members[0]))
        self.clocks = {node: WallClock(node) for node in self.nodes}
        for clock, offset in zip(self.clocks.values(), itertools.cycle([0, 1, -1, MAX_CLOCK_OFFSET_SECONDS])):
            clock.set_offset(offset)
        self.delay = self.network.delay_between([hosts(site) for site in self.shards], self.options.sites.delay_ms / 1000)
        for site in self.shards:
            self.start_empty(site)
        self.settle()
        self.shards[0].primary.call("SITE", "CREATE", PREFIX)
        for source, site in itertools.pairwise(self.shards):
            site.primary.call("SITE", "JOIN", self.name_of(source))

    def start_empty(self, site: Shard) -> None:
        site.primary.write_config(self.template(site.primary))
        site.primary.start()
        for node in site.replicas:
            self.join(node, site)

    def template(self, node: Node) -> list[str]:
        own = next(site for site in self.shards if node in site.members)
        lines = super().template(node) + [f"site-name {self.name_of(own)}"]
        lines += [f"site-peer {self.name_of(site)} {' '.join(map(_peer_address, site.members))}" for site in self.shards]
        return lines + ([] if own.replicas else [f"consistency-voters {int(self.has_voters(own))}"])

    @property
    def entry_points(self) -> list[Node]:
        return self.shards[0].members

    def shard_problem(self, shard: Shard) -> str | None:
        return super().shard_problem(shard) if self.has_voters(shard) else None

    def has_voters(self, site: Shard) -> bool:
        assert self.options.sites
        return bool(site.replicas) or self.options.sites.third == "single"

    def name_of(self, site: Shard) -> str:
        return NAMES[self.shards.index(site)]

    def others(self, site: Shard) -> list[Shard]:
        return [other for other in self.shards if other is not site]

    def skew_clocks(self, rng: random.Random) -> None:
        offsets = {node: rng.randint(-MAX_CLOCK_OFFSET_SECONDS, MAX_CLOCK_OFFSET_SECONDS) for node in self.nodes}
        self.note("clocks: " + ", ".join(f"{node} {offset:+} s" for node, offset in offsets.items()))
        for node, offset in offsets.items():
            self.clocks[node].set_offset(offset)


def _peer_address(node: Node) -> str:
    return f"[{node.endpoint}]:{config.PORT}" if ":" in node.endpoint else f"{node.endpoint}:{config.PORT}"
