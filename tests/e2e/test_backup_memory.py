# SPDX-License-Identifier: BSD-3-Clause
"""A restore of a tiered server needs far less memory than its data. test_backup_memory_long.py has the full size."""
import contextlib
import os
import pathlib
import re
import subprocess
import time

import pytest

import keel
import tiers
from backups import SERVER_CONFIG, address, history
from slot_migrations import run
from tiers import MB

pytestmark = [pytest.mark.skipif(keel.SANITIZED, reason="a sanitizer distorts the memory"),
              pytest.mark.skipif(bool(keel.TIER), reason="it has its own tier")]

# Keys of six types, with 8,000 bytes each.
VALUE_BYTES = 8000
FILL = """
for i = tonumber(ARGV[1]), ARGV[1] + 49 do
    local key, kind, text = 'key:' .. i, i % 6, string.rep(redis.sha1hex(i), 100)
    if kind == 0 then redis.call('SET', key, text .. text)
    elseif kind == 1 then redis.call('HSET', key, 'a', text, 'b', text)
    elseif kind == 2 then redis.call('RPUSH', key, text, text)
    elseif kind == 3 then redis.call('SADD', key, text, text .. 'x')
    elseif kind == 4 then redis.call('ZADD', key, 1, text, 2, text .. 'x')
    else redis.call('JSON.SET', key, '$', cjson.encode({a = text, b = {text, i}})) end
end"""


def fill(server, numbers):
    with server.client() as c:
        for first in numbers[::50]:
            assert c("EVAL", FILL, 0, first) is None


def peak_memory(archive, action, *arguments):
    """Runs keel-backup. Returns the sum of its peak RSS and that of its temporary server, in bytes."""
    peaks = {}
    with subprocess.Popen(archive._command_line(action, arguments), env=archive.environment, stdout=subprocess.DEVNULL) as process:
        members, examined = [process.pid], set()
        while process.poll() is None:
            for entry in set(pathlib.Path("/proc").glob("[0-9]*")) - examined:
                examined.add(entry)
                with contextlib.suppress(OSError):
                    if "\nPPid:\t%d\n" % process.pid in (entry / "status").read_text(errors="replace"):
                        members.append(int(entry.name))
            for pid in members:
                with contextlib.suppress(OSError, TypeError):  # it has ended
                    peaks[pid] = int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path("/proc/%d/status" % pid).read_text())[1]) * 1024
            time.sleep(0.01)
    assert process.returncode == 0
    print(action, *arguments, [peak // MB for peak in peaks.values()])
    return sum(peaks.values())


def check_bounded_restores(start, archive, data_bytes, bound_for_one_key, bound_for_all, options=()):
    config = {**SERVER_CONFIG, **tiers.ROOMY, "tier-max-size": "2gb", "maxmemory": data_bytes // 10}
    server = start(config)
    numbers = range(data_bytes // VALUE_BYTES // 100 * 100 + 100)
    fill(server, numbers[:len(numbers) // 2])
    writer = archive.run(server)
    fill(server, numbers[len(numbers) // 2:])
    assert run(server, "SUNIONSTORE", "wanted", "key:3", "key:%d" % max(n for n in numbers if n % 6 == 3)) == 4
    sample = ["DEBUG", "DIGEST-VALUE", *("key:%d" % number for number in numbers[::101])]
    digests, members = run(server, *sample), sorted(run(server, "SMEMBERS", "wanted"))
    assert run(server, "DEL", "wanted") == 1
    writer.stop()

    deletion = history(archive, "wanted")[-1]
    assert (deletion.kind, deletion.command) == ("deleted", 'DEL "wanted"')
    assert peak_memory(archive, "restore", *deletion.restore, "--match", "wanted", "--into", address(server)) < bound_for_one_key
    assert sorted(run(server, "SMEMBERS", "wanted")) == members

    assert run(server, "FLUSHALL") == "OK"
    assert peak_memory(archive, "restore", *deletion.restore, "--into", address(server), *options) < bound_for_all
    assert run(server, *sample) == digests and run(server, "DBSIZE") == len(numbers) + 1
    # The control: all data in memory exceeds both bounds.
    assert peak_memory(archive, "verify", "--load", "--memory", 0) > max(bound_for_one_key, bound_for_all)


def test_a_deleted_key_and_a_whole_server_are_restored_in_bounded_memory(start, archive):
    check_bounded_restores(start, archive, 64 * MB, 60 * MB, 85 * MB, ["--memory", "8mb"])


def test_the_default_limit_grows_if_the_writes_keep_fetching_cold_values(start, archive):
    server = start(SERVER_CONFIG)
    keys = ["key:%d" % number for number in range(100)]
    with server.client() as c:
        c.pipeline([["SET", "key", os.urandom(800_000)], *(["COPY", "key", key] for key in keys)])
        writer = archive.run(server)
        c.pipeline([["SETRANGE", key, 0, "x" * 200] for key in keys * 20])
    writer.stop()
    done = archive.command("verify", "--load")
    assert "Keys loaded: 101" in done.stdout and "may now use 128 MB" in done.stderr and "512 MB" not in done.stderr
