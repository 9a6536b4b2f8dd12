# SPDX-License-Identifier: BSD-3-Clause
"""Digests of the files that concern an entry. A pass holds for as long as they are unchanged.

The digests cover contents, not commits. So a pass on uncommitted changes holds after their commit or a rebase, and not for
the commit below them. A file belongs to the first row of tests/area_sources.txt that matches it. A file without a row is
shared, and concerns every entry. Every file concerns the area `project`, and a test file the entries whose command names it.
"""
import hashlib
import os
import re
import subprocess
from collections import defaultdict
from fnmatch import fnmatchcase, translate
from pathlib import Path

from .entries import Entry, read_table

SHARED = "shared code"
ANY_FILE = "any file"
Digests = dict[str, str]  # by the first path pattern of a row, the path of a test file, SHARED or ANY_FILE


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:16]


class Sources:
    """The work tree at one moment, with the untracked files that git does not ignore."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self.commit = self._git("rev-parse", "--short=8", "HEAD").strip() + ("-dirty" if self._git("status", "--porcelain") else "")
        names = sorted(set(self._git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")))
        self._files = {name: digest((root / name).read_bytes()) for name in names if (root / name).is_file()}
        rows = read_table(root / "tests/area_sources.txt")
        self._concerned = {paths[0]: concerned for concerned, paths in rows}
        patterns = {paths[0]: re.compile("|".join(map(translate, paths))) for _, paths in rows}
        lines = defaultdict(list)
        for name, content in self._files.items():
            row = next((row for row, pattern in patterns.items() if pattern.match(name)), SHARED)
            for key in (row, ANY_FILE):
                lines[key].append(f"{name} {content}\n")
        self._rows = {key: digest(os.fsencode("".join(own))) for key, own in lines.items()}

    def _git(self, *arguments: str) -> str:
        return os.fsdecode(subprocess.check_output(["git", "--no-optional-locks", "-C", str(self._root), *arguments]))

    def of(self, entry: Entry) -> Digests:
        if "project" in entry.areas:
            return {ANY_FILE: self._rows[ANY_FILE]}
        rows = [row for row, concerned in self._concerned.items()
                if any(word in entry.areas or fnmatchcase(entry.name, word) for word in concerned)]
        named = (os.path.relpath(entry.directory / argument.partition("::")[0], self._root) for argument in entry.command)
        return ({row: self._rows[row] for row in [SHARED, *rows] if row in self._rows}
                | {name: self._files[name] for name in named if name in self._files})


def differences(old: Digests, new: Digests) -> list[str]:
    return [key for key in old | new if old.get(key) != new.get(key)]
