# SPDX-License-Identifier: BSD-3-Clause
"""A TCP proxy on the loopback interface, for links between servers."""
import contextlib
import math
import select
import socket
import threading


class Proxy:
    """While `flowing` is clear, it forwards nothing. After disconnect(), it closes every connection until reconnect()."""

    def __init__(self, port, address=("127.0.0.1", 0)):
        self.listener = socket.create_server(address)
        self.port = self.listener.getsockname()[1]
        self.flowing = threading.Event()
        self.flowing.set()
        self.target_port = port  # for new connections
        self._other_end = {}
        self._is_disconnected = False
        self._bytes_until_pause = math.inf
        self._stop = False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        while not self._stop:
            for source in select.select([self.listener, *self._other_end], [], [])[0]:
                self.flowing.wait()
                if source is self.listener:
                    self._accept()
                elif source in self._other_end:
                    self._forward(source)

    def _accept(self):
        with contextlib.suppress(OSError), contextlib.ExitStack() as on_failure:
            near = on_failure.enter_context(self.listener.accept()[0])
            if self._is_disconnected:
                return
            far = on_failure.enter_context(socket.create_connection(("127.0.0.1", self.target_port)))
            for one in near, far:
                one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._other_end.update({near: far, far: near})
            on_failure.pop_all()

    def _forward(self, source):
        with contextlib.suppress(OSError):
            data = source.recv(65536)
            self.flowing.wait()
            if data and not self._is_disconnected:
                self._bytes_until_pause -= len(data)
                if self._bytes_until_pause <= 0:
                    self._bytes_until_pause = math.inf
                    self.flowing.clear()
                return self._other_end[source].sendall(self.rewrite(data))
        self._other_end.pop(self._other_end[source]).close()
        self._other_end.pop(source).close()

    def rewrite(self, data):
        """For subclasses."""
        return data

    def pause_after(self, size):
        """Clears `flowing` once this many more bytes have passed. Call it while the proxy is idle."""
        self._bytes_until_pause = size

    def disconnect(self):
        self._is_disconnected = True
        for one in list(self._other_end):
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)

    def reconnect(self):
        self._is_disconnected = False
        self.flowing.set()

    def close(self):
        self._stop = True
        self.disconnect()
        self.flowing.set()
        self.listener.shutdown(socket.SHUT_RDWR)  # ends select()
        self._thread.join()
        for one in [self.listener, *self._other_end]:
            one.close()
