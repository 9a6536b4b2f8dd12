# SPDX-License-Identifier: BSD-3-Clause
"""A read-through connector for strings: each key is a file in one directory. See ../reference/connector-protocol.md.

Usage: file_connector.py SERVER_URL STORE DIRECTORY
"""
import os
import re
import stat
import sys
import time
from typing import Any, Union

import redis  # type: ignore[import]


def load(directory: str, key: bytes) -> list[Union[str, bytes]]:
    # Any client chooses the key. Without slashes, a leading dot and symbolic links, it stays inside the directory.
    if not re.fullmatch(rb"[\w-][\w.-]{0,254}", key):
        return ["REJECTED", "not a valid file name"]
    path = os.path.join(directory, key.decode())
    try:
        if not stat.S_ISREG(os.lstat(path).st_mode):
            return ["REJECTED", "not a regular file"]
        with open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW), "rb") as file:
            return ["VALUE", file.read()]
    except FileNotFoundError:
        return ["ABSENT"] if os.path.isdir(directory) else ["FAILED", "the directory is missing"]
    except PermissionError:
        return ["REJECTED" if os.access(directory, os.X_OK) else "FAILED", "permission denied"]
    except OSError as error:
        return ["FAILED", str(error.strerror)]


def serve(server: Any, store: str, directory: str) -> None:
    reply = server.execute_command("STORE", "DESCRIBE", store)
    settings = reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))
    if (settings[b"mode"], settings[b"type"]) != (b"read-through", b"string"):
        sys.exit(f"Store '{store}' must be read-through, with type string")
    while True:
        for job, _, key in server.execute_command("STORE", "NEXT", store, "COUNT", 16, "BLOCK", 1000):
            server.execute_command("STORE", "DONE", job, *load(directory, key))


def main(url: str, store: str, directory: str) -> None:
    server = redis.from_url(url, socket_timeout=10, max_connections=1)
    while True:
        try:
            serve(server, store, directory)
        except redis.RedisError as error:
            print(f"Reconnecting: {error}", file=sys.stderr)
            server.connection_pool.disconnect()  # the server then hands out the unanswered jobs again
            time.sleep(0.5)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
