# SPDX-License-Identifier: BSD-3-Clause
"""The clients of migration_speed.py. Each runs in its own process, sends at a fixed rate and follows MOVED.

A client does not wait for replies before it sends more, so a stall is charged to every request that it delays.
"""
import collections
import multiprocessing
import select
import socket
import time
from collections.abc import Callable
from multiprocessing.connection import Connection as Pipe

MAX_SECONDS = 150  # a client ends on its own if the benchmark is killed
Sample = tuple[float, float]  # when a request was first sent, and how many seconds its reply took


class Link:
    """A connection whose replies are single lines, or bulk strings without a line break."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)
        self.pending: collections.deque[tuple[float, bytes]] = collections.deque()
        self._output = bytearray()
        self._input = b""

    def fileno(self) -> int:
        return self.socket.fileno()

    def queue(self, sent: float, request: bytes) -> None:
        self.pending.append((sent, request))
        self._output += request

    def flush(self) -> None:
        try:
            if self._output:
                del self._output[:self.socket.send(self._output)]
        except BlockingIOError:
            pass

    def read_replies(self) -> list[bytes]:
        received = self.socket.recv(1 << 16)
        if not received:
            raise RuntimeError("a server closed the connection")
        *lines, self._input = (self._input + received).split(b"\r\n")
        return [line for line in lines if line == b"$-1" or not line.startswith(b"$")]


def _send_requests(ports: list[int], request_at: Callable[[int], bytes], rate: int, batch: int, pipe: Pipe) -> None:
    links = {port: Link(port) for port in ports}
    owner = links[ports[0]]
    samples: list[Sample] = []
    began, count, is_stopping = time.monotonic(), 0, False
    while not is_stopping or len(samples) < count:
        now = time.monotonic()
        if now - began > MAX_SECONDS:
            raise RuntimeError("a client was not stopped, or its requests got no reply")
        while not is_stopping and began + count / rate <= now:
            for number in range(count, count + batch):
                owner.queue(now, request_at(number))
            count += batch
        for link in links.values():
            link.flush()
        timeout = 0.001 if is_stopping else max(0.0, began + count / rate - time.monotonic())
        readable = select.select([*links.values(), *([] if is_stopping else [pipe])], [], [], timeout)[0]
        is_stopping = is_stopping or pipe in readable
        for link in links.values():
            replies, now = link.read_replies() if link in readable else [], time.monotonic()
            for reply in replies:
                sent, request = link.pending.popleft()
                if reply.startswith(b"-MOVED"):
                    owner = links[int(reply.rpartition(b":")[2])]
                    owner.queue(sent, request)
                elif reply.startswith(b"-"):
                    raise RuntimeError(f"a client got the error {reply.decode()}")
                else:
                    samples.append((sent, now - sent))
    pipe.recv()
    pipe.send(samples)


class Client:
    """Sends `rate` requests per second in pipelines of `batch`, at first to ports[0]."""

    def __init__(self, ports: list[int], request_at: Callable[[int], bytes], rate: int, batch: int) -> None:
        self._pipe, other_end = multiprocessing.Pipe()
        self._process = multiprocessing.get_context("fork").Process(target=_send_requests, daemon=True,
                                                                    args=(ports, request_at, rate, batch, other_end))
        self._process.start()
        other_end.close()

    def finish(self) -> list[Sample]:
        """Waits for the outstanding replies. Returns a sample for each request."""
        self._pipe.send(None)
        samples: list[Sample] = self._pipe.recv()
        return samples

    def kill(self) -> None:
        self._process.kill()
        self._process.join()
