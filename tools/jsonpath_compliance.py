#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Runs the JSONPath Compliance Test Suite (RFC 9535) through JSON.SET and JSON.GET, on a server that it starts.

    tools/jsonpath_compliance.py CTS_JSON SERVER_BINARY [--port N]

cts.json is in https://github.com/jsonpath-standard/jsonpath-compliance-test-suite. The exit status is 1 if a case fails
that CONFLICTS does not list, or if a listed case passes, gets an error or is not in the suite.
"""
import argparse
import contextlib
import json
import subprocess
import sys
import tempfile
import time
from typing import Any, Iterator

import redis  # type: ignore[import]

from benchmarks.ports import free_port

TIMEOUT_SECONDS = 30

# The selectors for which keel follows Redis, by the rows of "Conflicts with RFC 9535" in docs/reference/jsonpath.md.
CONFLICTS: dict[str, list[str]] = {
    "Nothing fails a comparison": ["$.values[?length(@.a) == value($..c)]", "$[?@.a == length(@.b)]"],
    "comparison of several nodes": [
        *(f"$[?@{query}==0]" for query in ("[0:0]", "[*]", "..a", ".a[*].a")),
        *(f"$[?({start}{query}{operator}42)]" for start in "@$" for operator in ("==", "!=", "<=")
          for query in ("[0, 0]", "['a', 'a']", "[0, '0']", ".*", "[0:0]")),
    ],
    "wrong arguments": [
        "$[?count()==1]", "$[?count(@.a,@.b)==1]", "$[?length()==1]", "$[?length(@.a,@.b)==1]", "$[?length(@.*)<3]",
        "$[?length(@[1, 2])<3]", "$[?length(@['a', 'b'])<3]", "$[?search(@.a)]", "$[?search(@.a,@.b,@.c)]",
        "$[?value()==4]", "$[?value(@.a,@.b)==4]",
    ],
    "unary signs": ["$[?@.a==+1]", "$[?@.a==- 1]", "$[?@.a==--1]"],
    "more name characters": ["$.1"],
    "capitalized literals": ["$[?@==True]", "$[?@==False]", "$[?@==Null]"],
    "64-bit indexes": [form % index for form in ("$[%d]", "$[%d::]", "$[:%d:]", "$[::%d]") for index in (2**53, -2**53)],
    "whitespace": ["$ ", *(f"$[{quote}{blank}{quote}]" for quote in "'\"" for blank in "\t\n\r")],
}


@contextlib.contextmanager
def running_server(binary: str, port: int) -> Iterator[Any]:
    with tempfile.TemporaryDirectory() as directory:
        command = [binary, "--bind", "127.0.0.1", "--port", str(port), "--dir", directory, "--save", ""]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                yield connect(process, port)
            finally:
                process.kill()


def connect(process: "subprocess.Popen[bytes]", port: int) -> Any:
    client = redis.Redis("127.0.0.1", port, socket_timeout=TIMEOUT_SECONDS)
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(redis.ConnectionError):
            if client.info("server")["process_id"] == process.pid:
                return client
        time.sleep(0.05)
    sys.exit(f"the server did not start on port {port}")


def comparable(value: Any) -> Any:
    """Replaces booleans, because True == 1 in Python."""
    if isinstance(value, list):
        return [comparable(element) for element in value]
    if isinstance(value, dict):
        return {name: comparable(member) for name, member in value.items()}
    return (value,) if isinstance(value, bool) else value


def check_case(client: Any, case: dict[str, Any], is_conflict: bool) -> str:
    """Returns what is wrong, or an empty string."""
    client.execute_command("JSON.SET", "document", "$", json.dumps(case.get("document", {})))
    allowed = [case["result"]] if "result" in case else case.get("results", [])
    try:
        result = json.loads(client.execute_command("JSON.GET", "document", case["selector"].encode(errors="surrogatepass")))
    except redis.ResponseError as error:
        is_expected = case.get("invalid_selector") and not is_conflict and "JSONPath" in str(error)
        return "" if is_expected else f"unexpected error: {error}"
    if comparable(result) in comparable(allowed):
        return "passes, but is listed as a conflict" if is_conflict else ""
    return "" if is_conflict else f"got {result}, expected {allowed[0] if allowed else 'an error'}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suite", help="the path of cts.json")
    parser.add_argument("server", help="the server binary")
    parser.add_argument("--port", type=int, help="default: a free port")
    options = parser.parse_args()
    with open(options.suite, encoding="utf-8") as file:
        cases = json.load(file)["tests"]
    listed = {selector for selectors in CONFLICTS.values() for selector in selectors}
    failures = [f"{selector!r}: listed as a conflict, but not in the suite"
                for selector in sorted(listed - {case["selector"] for case in cases})]
    with running_server(options.server, options.port or free_port()) as client:
        for case in cases:
            if problem := check_case(client, case, case["selector"] in listed):
                failures.append(f"{case['name']}: {case['selector']!r}: {problem}")
    for label, is_invalid in (("valid", False), ("invalid", True)):
        selectors = [case["selector"] for case in cases if case.get("invalid_selector", False) == is_invalid]
        print(f"{len(selectors)} {label} selectors, {sum(selector in listed for selector in selectors)} listed as conflicts")
    print(*failures, f"{len(failures)} failures", sep="\n")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
