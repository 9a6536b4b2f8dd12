# SPDX-License-Identifier: BSD-3-Clause
"""Parses the Markdown files, and runs their examples.

In a `console` block, a line that starts with `$ ` is a command, and a backslash continues it on the next line. The lines after
it are its whole output, in which `...` matches any text. Without such lines, any output except an error reply is accepted. A
command whose comment starts with `# repeat` is repeated until its output matches. Every command must exit with status 0.

Invariants:
  1. Commands run unchanged, in one bash for each page, with a terminal as standard output.
  2. That shell has its own network and PID namespaces. Its servers are unreachable from outside, and end with it.
"""
import dataclasses
import os
import pathlib
import pty
import re
import select
import subprocess
import time
import tty

import pytest

from keel import PATIENCE, ROOT, SANITIZED
from surroundings import CLONE_NEWNET, _enable_loopback, _enter_namespace, _skip_unless_allowed

FENCE = re.compile(r"^( *)```(\w*)\n(.*?)^ *```$", re.M | re.S)
REFERENCE = re.compile(r'(?:"([^"\n\\]+)\\?" in )?(?<![\w./-])([\w./-]*\w\.md)\b(?:#([\w-]+))?')
TIMEOUT_SECONDS = 90 * PATIENCE


def project_files(skipped_directories=()):
    for directory, subdirectories, names in os.walk(ROOT):
        subdirectories[:] = [name for name in subdirectories if not name.startswith((".", "build", "node_modules", *skipped_directories))]
        yield from (pathlib.Path(directory, name) for name in names)


def markdown_files():
    return [file for file in project_files() if file.suffix == ".md"]


def code_blocks(text, language):
    return [re.sub("^" + indent, "", body, flags=re.M) for indent, name, body in FENCE.findall(text) if name == language]


def anchors(text):
    """The anchors that GitHub derives from the headings."""
    found = set()
    for heading in re.findall(r"^#+ +(.*)$", FENCE.sub("", text), re.M):
        base = re.sub(r"[^\w -]", "", re.sub(r"\]\(.*?\)", "", heading).strip().lower()).replace(" ", "-")
        found.add(next(name for name in [base] + [f"{base}-{n}" for n in range(1, len(found) + 2)] if name not in found))
    return found


def local_links(text):
    prose = re.sub(r"`[^`\n]*`", "", FENCE.sub("", text))
    targets = re.findall(r"\]\(([^)\s]+)\)", prose) + re.findall(r"^\[[^]]+\]: +(\S+)", prose, re.M)
    return [target for target in targets if not re.match(r"[a-z]+:", target)]


def broken_links(page):
    broken = []
    for link in local_links(page.read_text()):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and target.suffix == ".md" and anchor not in anchors(target.read_text())):
            broken.append(link)
    return broken


def broken_references(text, pages):
    """Outside Markdown, a page is named by the end of its path. A section is `PAGE#anchor` or `"Heading" in PAGE`."""
    broken = []
    for reference in REFERENCE.finditer(text) if ".md" in text else ():
        heading, path, anchor = reference.groups()
        ending = "/" + path.removeprefix("/usr/share/doc/keel").lstrip("./")
        wanted = anchors(f"# {heading}") if heading else {anchor} - {None}
        if not any(str(page).endswith(ending) and wanted <= anchors(page.read_text()) for page in pages):
            broken.append(reference[0])
    return broken


@dataclasses.dataclass
class Step:
    command: str
    expected: list

    def accepts(self, status, output):
        if status != 0:
            return False
        if not self.expected:
            return "(error)" not in output
        pattern = ".*".join(map(re.escape, "\n".join(self.expected).strip().split("...")))
        return re.fullmatch(pattern, output, re.S) is not None


def parse_steps(text):
    steps = []
    for block in code_blocks(text, "console"):
        assert block.startswith("$ "), block
        for line in re.split(r"(?<!\\)\n", block.rstrip()):
            if line.startswith("$ "):
                steps.append(Step(line[2:], []))
            else:
                steps[-1].expected.append(line)
    return steps


def _isolate():
    _enter_namespace(CLONE_NEWNET)
    _enable_loopback()


class Shell:
    """A bash in `directory`, with `programs` first in its PATH."""

    UNSHARE = ["unshare", "--user", "--map-root-user", "--pid", "--fork", "--kill-child"]
    if SANITIZED:
        UNSHARE.append("--mount-proc")  # LeakSanitizer looks for its own PID there

    def __init__(self, directory, programs):
        _skip_unless_allowed("a network namespace", _isolate)
        probe = subprocess.run(self.UNSHARE + ["true"], preexec_fn=_isolate, capture_output=True, text=True)
        if probe.returncode != 0:
            pytest.skip("a PID namespace is not possible here: " + probe.stderr.strip())
        self.terminal, child_end = pty.openpty()
        tty.setraw(child_end)
        environment = {name: value for name, value in os.environ.items() if not name.startswith("REDISCLI_")}
        environment.update(PATH=f"{programs}:{os.environ['PATH']}", TERM="dumb", HOME=str(directory), TMPDIR=str(directory))
        self.process = subprocess.Popen(self.UNSHARE + ["bash"], cwd=directory, env=environment, preexec_fn=_isolate,
                                        stdin=subprocess.PIPE, stdout=child_end, stderr=child_end, bufsize=0)
        os.close(child_end)

    def close(self):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        os.close(self.terminal)

    def run(self, command):
        """Returns the exit status and the output, without trailing blanks."""
        self.process.stdin.write(f'{{ {command}\n}} </dev/null; echo "<exit status $?>"\n'.encode())
        received = b""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not (end := re.search(rb"<exit status (\d+)>\n", received)):
            readable = select.select([self.terminal], [], [], max(0, deadline - time.monotonic()))[0]
            assert readable, f"$ {command}\n{received.decode(errors='replace')}\ndid not finish"
            received += os.read(self.terminal, 1 << 16)
        lines = received[:end.start()].decode(errors="replace").split("\n")
        lines = [line.rstrip() for line in lines if not re.fullmatch(r"\([\d.]+s\)", line)]  # redis-cli times slow replies
        return int(end[1]), "\n".join(lines).strip()

    def follow(self, step):
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not step.accepts(*(result := self.run(step.command))):
            assert "# repeat" in step.command and time.monotonic() < deadline, "\n".join(
                [f"$ {step.command}", result[1], f"exit status {result[0]}; the manual expects:", *step.expected])
            time.sleep(0.25)
