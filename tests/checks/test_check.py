# SPDX-License-Identifier: BSD-3-Clause
"""tools/check fails for planted findings, also after the same files have passed. Each test has a project of its own."""
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLEAN_HEADER = "#pragma once\n\ninline int* find() { return nullptr; }\n"
PLANTED_HEADER = CLEAN_HEADER.replace("nullptr", "0")
SOURCE = '#include "server/find.h"\n\nbool exists() { return find() != nullptr; }\n'
DEREFERENCE = "int value(int* given, bool is_reset) {\n    if (is_reset) given = nullptr;\n    return *given;\n}\n"


class Project:
    def __init__(self, root):
        self.root = root
        for file in ("tools/check", "tools/lib.sh", "tools/tidy.py", ".clang-tidy", ".clang-format", "CMakeLists.txt"):
            (root / file).parent.mkdir(exist_ok=True)
            shutil.copy(ROOT / file, root / file)
        self.write("tools/older_files.txt", "")

    def write(self, file, text):
        (self.root / file).parent.mkdir(parents=True, exist_ok=True)
        (self.root / file).write_text(text)

    def check(self, *arguments, status=0):
        done = subprocess.run([self.root / "tools/check", *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env=dict(os.environ, XDG_CACHE_HOME=str(self.root / "cache")))
        if done.returncode == 77:
            pytest.skip(done.stdout.strip())
        assert done.returncode == status, done.stdout
        return done.stdout


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_a_finding_in_a_new_header_fails_a_source_that_has_passed(project):
    project.write("server/find.h", CLEAN_HEADER)
    project.write("server/exists.cpp", SOURCE)
    assert "0 of 1 units" in project.check("server/exists.cpp")
    assert "1 of 1 units" in project.check("server/exists.cpp")
    project.write("server/find.h", PLANTED_HEADER)
    for _ in range(2):  # a failure is not cached
        assert "find.h:3:29: error: use nullptr" in project.check("server/exists.cpp", status=1)


def test_a_new_header_that_no_new_source_includes_is_checked(project):
    project.write("server/find.h", PLANTED_HEADER)
    assert "modernize-use-nullptr" in project.check("server/find.h", status=1)


def test_an_older_header_is_not_reported_until_it_leaves_the_list(project):
    project.write("server/find.h", PLANTED_HEADER)
    project.write("server/exists.cpp", SOURCE)
    project.write("tools/older_files.txt", "server/find.h\n")
    project.check("server/exists.cpp")
    project.write("tools/older_files.txt", "")
    assert "modernize-use-nullptr" in project.check("server/exists.cpp", status=1)


def test_a_change_of_the_configuration_repeats_the_check(project):
    project.write("server/value.cpp", DEREFERENCE)
    project.check("server/value.cpp")
    project.write(".clang-tidy", "Checks: readability-braces-around-statements\nWarningsAsErrors: '*'\n")
    assert "readability-braces-around-statements" in project.check("server/value.cpp", status=1)


def test_the_analyzer_finds_a_null_dereference(project):
    project.write("server/value.cpp", DEREFERENCE)
    project.check("server/value.cpp")
    assert "clang-analyzer-core.NullDereference" in project.check("--analyzer", "server/value.cpp", status=1)
    project.write("server/value.cpp", DEREFERENCE.replace("given = nullptr", "return 0"))
    project.check("--analyzer", "server/value.cpp")


def test_the_halves_of_the_analyzer_cover_each_directory_once(project):
    files = ["cluster/value.cpp", "conf/value.cpp", "server/value.cpp"]
    for file in files:
        project.write(file, DEREFERENCE)
    outputs = [project.check("--analyzer", "--half", half, *files, status=1) for half in "12"]
    assert [sum(file in output for output in outputs) for file in files] == [1, 1, 1]


def test_directories_of_one_batch_may_define_the_same_name(project):
    for file in ("conf/value.cpp", "cluster/value.cpp"):
        project.write(file, DEREFERENCE)
    project.check("conf/value.cpp", "cluster/value.cpp")


@pytest.mark.parametrize("file, text, finding", [
    ("server/spaces.cpp", "int  spaces;\n", "clang-format-violations"),
    ("tests/unused.py", "import os\n", "F401"),
    ("tools/untyped.py", "def untyped(value):\n    return value\n", "no-untyped-def"),
    ("tools/unquoted", "#!/bin/sh\nls $1\n", "SC2086"),
])
def test_each_other_checker_can_fail(project, file, text, finding):
    project.write(file, text)
    assert finding in project.check(file, status=1)


@pytest.mark.parametrize("file, text, finding", [
    ("docs/page.md", "# Page\n[1](README.md#absent)\n", "links to index.html#absent"),
    ("docs/page.md", "# Page\n[1](#absent)\n", "links to page.html#absent"),
    ("docs/page.md", "# Page\n[1](absent.md)\n", "absent.md"),
    ("docs/page.md", "# Page\n[1](../tools/absent)\n", "tools/absent, which is not in the source tree"),
    ("docs/unlisted.md", "# Unlisted\n", "unlisted.md is missing from the navigation"),
])
def test_a_broken_link_or_an_unlisted_page_fails_the_manual(project, file, text, finding):
    shutil.copy(ROOT / "mkdocs.yml", project.root)
    shutil.copytree(ROOT / "tools/manual_site", project.root / "tools/manual_site")
    project.write("docs/README.md", "# Index\n\n## First part\n\n- [Page](page.md)\n")
    project.write("docs/page.md", "# Page\n[1](README.md#first-part) [2](#page) [3](../tools/check)\n")
    project.check("docs/page.md")
    project.write(file, text)
    assert finding in project.check(file, status=1)
