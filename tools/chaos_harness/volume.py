# SPDX-License-Identifier: BSD-3-Clause
"""The file system of one node: a small tmpfs that can be filled, erased, and restored from a backup."""
import errno
import shutil
import tempfile
from pathlib import Path

from . import sandbox

MEGABYTES = 32


class Volume:
    def __init__(self, name: str) -> None:
        self.path = sandbox.ROOT / name
        self.path.mkdir()
        self._filler = self.path / "filler"
        sandbox.execute("mount", "-t", "tmpfs", "-o", f"size={MEGABYTES}m", name, self.path)

    def fill(self) -> None:
        with self._filler.open("wb", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(1 << 20))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise

    def free(self) -> None:
        self._filler.unlink()

    def erase(self, keep: tuple[str, ...] = ()) -> None:
        for entry in self.path.iterdir():
            if entry.is_dir():
                shutil.rmtree(entry)
            elif entry.name not in keep:
                entry.unlink()

    def back_up(self) -> Path:
        backup = Path(tempfile.mkdtemp(dir=sandbox.ROOT))
        self.copy_to(backup)
        return backup

    def restore(self, backup: Path) -> None:
        self.erase()
        shutil.copytree(backup, self.path, dirs_exist_ok=True)

    def copy_to(self, directory: Path) -> None:
        shutil.copytree(self.path, directory, dirs_exist_ok=True, ignore=shutil.ignore_patterns(self._filler.name))
