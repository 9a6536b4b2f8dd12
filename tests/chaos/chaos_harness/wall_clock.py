# SPDX-License-Identifier: BSD-3-Clause
"""The wall clock of one node, which can be set while it runs. It preloads tests/e2e/wall_clock.c."""
import os
import shutil
import struct
from pathlib import Path

from . import sandbox
from .node import Node

SOURCE = Path(__file__).parents[2] / "e2e/wall_clock.c"
LIBRARY = sandbox.ROOT / "wall_clock.so"


def find_compiler() -> str | None:
    return next(filter(None, map(shutil.which, (os.environ.get("CC", "cc"), "gcc", "gcc-12", "clang"))), None)


class WallClock:
    def __init__(self, node: Node) -> None:
        """Takes effect at the node's next start."""
        if not LIBRARY.exists():
            sandbox.execute(find_compiler() or "cc", "-O1", "-shared", "-fPIC", "-o", LIBRARY, SOURCE)
        self._file = sandbox.ROOT / f"{node}.clock"
        self._file.write_bytes(bytes(8))
        node.environment |= {"LD_PRELOAD": str(LIBRARY), "KEEL_TEST_CLOCK": str(self._file),
                             "ASAN_OPTIONS": f"verify_asan_link_order=0:{os.environ.get('ASAN_OPTIONS', '')}"}

    def set_offset(self, seconds: int) -> None:
        with self._file.open("r+b", buffering=0) as file:  # the node has mapped it
            file.write(struct.pack("=q", seconds))
