# SPDX-License-Identifier: BSD-3-Clause
"""The topology and the features of one run."""
import dataclasses
import random

TOPOLOGIES = ("sentinel", "voters", "sentinel-voters", "cluster", "cluster-voters")
# Each option and its values. A value that is listed twice is chosen twice as often.
CHOICES = {
    "ip": ("4", "4", "6"),
    "names": ("no", "no", "yes"),
    "tls": ("no", "no", "yes"),
    "acl": ("no", "yes"),
    "persistence": ("none", "rdb", "aof", "aof-always"),
    "io-threads": ("1", "1", "2"),
    "shards": ("3", "5"),
}


@dataclasses.dataclass(frozen=True)
class Options:
    topology: str
    ipv6: bool
    names: bool
    tls: bool
    acl: bool
    persistence: str
    io_threads: int
    shards: int

    @property
    def sentinels(self) -> bool:
        return self.topology.startswith("sentinel")

    @property
    def voters(self) -> bool:
        return self.topology.endswith("voters")

    @property
    def cluster(self) -> bool:
        return self.topology.startswith("cluster")

    @property
    def persistent(self) -> bool:
        return self.persistence != "none"

    def __str__(self) -> str:
        features = {f"{self.shards} shards": self.cluster, "IPv6": self.ipv6, "names": self.names, "TLS": self.tls, "ACL": self.acl,
                    self.persistence: self.persistent, "io-threads": self.io_threads > 1}
        return ", ".join([self.topology] + [name for name, enabled in features.items() if enabled])


def choose_options(seed: int, fixed: dict[str, str]) -> Options:
    """Consecutive seeds cycle through the topologies. A `fixed` option does not change the choice of the others."""
    value = {name: random.Random(f"{seed}/{name}").choice(values) for name, values in CHOICES.items()} | fixed
    topology = fixed.get("topology", TOPOLOGIES[seed % len(TOPOLOGIES)])
    shards = {"cluster": int(value["shards"]), "cluster-voters": 3}.get(topology, 1)
    return Options(topology, value["ip"] == "6", value["names"] == "yes", value["tls"] == "yes", value["acl"] == "yes",
                   value["persistence"], int(value["io-threads"]), shards)
