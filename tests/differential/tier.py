# SPDX-License-Identifier: BSD-3-Clause
"""The --tier option: keel's settings, and a check that the compared values really were cold."""


def tier_options(mode):
    """The log has the minimum size, so that its segments are reused."""
    return ["--tier-mode", mode, "--tier-always", "yes", "--tier-max-size", "32mb"] if mode else []


class TierCheck:
    """Counts keys after each epoch. The stream resets counters such as tier_cooled_values."""

    def __init__(self, server, mode):
        self._server = server
        self._cold_fields = ["tier_disk_keys"] if mode == "disk" else ["tier_compressed_keys", "tier_uncompressed_keys"]
        self._keys = self._cold = self._errors = 0

    def sample(self):
        with self._server.client(2) as client:
            info = dict(line.split(":", 1) for line in client("INFO", "tier").decode().splitlines() if ":" in line)
        self._keys += sum(int(info["tier_%s_keys" % tier]) for tier in ("memory", "compressed", "disk"))
        self._cold += sum(int(info[name]) for name in self._cold_fields)
        self._errors = max(self._errors, int(info["tier_errors"]))

    def report(self):
        """Prints the result, and returns whether the check has passed. Streams and hashes with field TTLs are never cold."""
        passed = self._cold > self._keys / 2 and not self._errors
        print("tier %s: %d of %d keys were cold, %d errors" % ("ok" if passed else "FAILED", self._cold, self._keys, self._errors))
        return passed
