# SPDX-License-Identifier: BSD-3-Clause
"""The data and the commands of `tools/bench snapshots --only commands`."""
import json
import time

from .resp import encode
from .snapshot_workloads import Server, discard_until

SCRATCH = "scratch"
# Half of the members of a set are also in the other one.
FILL_SCRIPT = """
local size = tonumber(ARGV[3])
for i = tonumber(ARGV[1]), ARGV[2] - 1 do
  local member, other, score = 'member:' .. i, 'member:' .. 2 * i, i * 7919 % size
  redis.call('ZADD', 'zset', score, member)
  redis.call('ZADD', 'zset2', i, other)
  redis.call('SADD', 'set', member)
  redis.call('SADD', 'set2', other)
  redis.call('HSET', 'hash', member, i)
  redis.call('RPUSH', 'list', score)
  redis.call('XADD', 'stream', '*', 'field', i)
end"""
LONG_COMMANDS = [
    "ZUNIONSTORE scratch 2 zset zset2", "ZINTERSTORE scratch 2 zset zset2", "ZDIFFSTORE scratch 2 zset zset2", "ZUNION 2 zset zset2",
    "SUNIONSTORE scratch set set2", "SINTERSTORE scratch set set2", "SDIFFSTORE scratch set set2", "SUNION set set2",
    "ZREMRANGEBYRANK scratch {quarter} -{quarter}", "ZREMRANGEBYRANK scratch 0 {few}",
    *("COPY %s scratch" % key for key in ("zset", "set", "hash", "list", "stream")),
    "SORT list", "SORT set ALPHA STORE scratch", *("DUMP " + key for key in ("zset", "hash", "list")), "JSON.GET document"]


def fill_inputs(server: Server, elements: int, has_json: bool) -> None:
    for first in range(0, elements, 20_000):
        server.do("EVAL", FILL_SCRIPT, 0, first, min(elements, first + 20_000), elements)
    if has_json:  # 12 bytes of text for each element
        rows = [{"id": i, "name": "item %d" % i, "price": i % 1000 + 0.25, "tags": ["a", "b"]} for i in range(elements // 5)]
        server.do("JSON.SET", "document", "$", json.dumps(rows))
    time.sleep(1)


def run_and_discard(server: Server, command: list[str]) -> None:
    with server.connect() as connection, connection.makefile("rb") as replies:
        connection.sendall(encode(tuple(command)) + encode(("ECHO", "end of reply")))
        if replies.peek(1).startswith(b"-"):
            raise SystemExit("%s returned %r" % (command[0], replies.readline()))
        discard_until(replies.read1, b"end of reply\r\n")
