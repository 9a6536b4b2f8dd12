# SPDX-License-Identifier: BSD-3-Clause
"""The file system of one node: a small tmpfs that can be filled, erased, and restored from a backup."""
import contextlib
import errno
import os
import re
import shutil
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

from . import sandbox

MEGABYTES = 32


class Volume:
    def __init__(self, name: str) -> None:
        self.path = sandbox.ROOT / name
        self.path.mkdir()
        self._filler = self.path / "filler"
        sandbox.execute("mount", "-t", "tmpfs", "-o", f"size={MEGABYTES}m", name, self.path)

    @contextlib.contextmanager
    def full(self) -> Iterator[None]:
        """Also takes the space that the server frees meanwhile, for example after a failed rewrite."""
        def refill() -> None:
            while not ended.wait(0.1):
                self._fill()
        self._fill()
        ended = threading.Event()
        thread = threading.Thread(target=refill, daemon=True)
        thread.start()
        yield
        ended.set()
        thread.join()
        self._filler.unlink()

    def _fill(self) -> None:
        with self._filler.open("ab", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(1 << 16))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise

    def erase(self, keep: tuple[str, ...] = ()) -> None:
        for entry in self.path.iterdir():
            if entry.is_dir():
                shutil.rmtree(entry)
            elif entry.name not in keep:
                entry.unlink()

    def drop_unsynced_aof_bytes(self) -> int:
        """Truncates the newest AOF file after its last checksum record, and returns the number of bytes removed.

        keel writes such a record before each fsync, so no synced byte is lost. Unsynced bytes before a periodic record stay.
        """
        files = self.path.glob("appendonlydir/*.incr.aof")
        newest = max(files, key=lambda file: int(file.name.split(".")[-3]), default=None)
        if newest is None:
            return 0
        data = newest.read_bytes()
        end = max((record.end() for record in re.finditer(rb"^#KEEL(-LOG)?:.*\r\n", data, re.MULTILINE)), default=len(data))
        os.truncate(newest, end)
        return len(data) - end

    def back_up(self) -> Path:
        backup = Path(tempfile.mkdtemp(dir=sandbox.ROOT))
        self.copy_to(backup)
        return backup

    def restore(self, backup: Path) -> None:
        self.erase()
        shutil.copytree(backup, self.path, dirs_exist_ok=True)

    def copy_to(self, directory: Path) -> None:
        shutil.copytree(self.path, directory, dirs_exist_ok=True, ignore=shutil.ignore_patterns(self._filler.name))
