# SPDX-License-Identifier: BSD-3-Clause
"""Configuration files may end their lines with LF, CR LF or CR."""
import pytest

from keel import config_get, free_port, keel_only, plain_only

pytestmark = [keel_only, plain_only]
line_ends = pytest.mark.parametrize("end", ["\r", "\r\n"], ids=["CR", "CRLF"])


def start_with_lines(start, lines, end, *arguments):
    port = free_port()
    server = start(text=end.join(["# the operator's comment", *lines, ""]), ready=False,
                   args=[*arguments, "--bind", "127.0.0.1", "--port", port])
    server.port = port
    server.wait_log("Ready to accept")
    return server


@line_ends
def test_the_main_file_is_read_and_rewritten(start, end):
    server = start_with_lines(start, ["requirepass old", "hz 20"], end)
    with server.client() as c:
        assert c("AUTH", "old") == c("CONFIG", "SET", "requirepass", "new") == c("CONFIG", "REWRITE") == "OK"
    assert server.config_text().startswith("# the operator's comment\nrequirepass \"new\"\nhz 20\n")


@line_ends
@pytest.mark.parametrize("directive", ["include", "aclfile"])
def test_included_files_and_acl_files_are_read(start, tmp_path, directive, end):
    (tmp_path / "users").write_text(end.join(["# users", "user a on >first", "user b on >second"]))
    with start({directive: tmp_path / "users"}).client() as c:
        assert c("AUTH", "a", "first") == c("AUTH", "b", "second") == "OK"


@line_ends
def test_sentinel_conf_is_read(start, server, end):
    sentinel = start_with_lines(start, ["sentinel monitor group 127.0.0.1 %d 2" % server.port], end, "--sentinel")
    with sentinel.client() as c:
        assert c("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "group") == [b"127.0.0.1", b"%d" % server.port]


def test_a_carriage_return_between_quotes_is_part_of_the_value(start):
    with start({"masterauth": '"a\rb"'}).client() as c:
        assert config_get(c, "masterauth") == "a\rb"
