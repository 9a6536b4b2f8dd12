# SPDX-License-Identifier: BSD-3-Clause
"""Runs a server's event loop one iteration at a time, with a clock that advances only when it is read (stepped_loop.c).

    loop = SteppedLoop(build(directory))
    server = start(surroundings=[loop])
    with loop.stepping(step_us=25) as step:
        step("INFO")            # runs the loop until this request has its reply, which mostly takes one iteration
    loop.clock_readings         # one number for each iteration
"""
import contextlib
import os
import select
import socket
import struct

from keel import hang_timeout
from resp import Client
from surroundings import Surrounding, build_library, preload_environment

MESSAGE = struct.Struct("=q")
RUN_FREELY = -1


def build(directory):
    return build_library("stepped_loop.c", os.path.join(directory, "stepped_loop.so"))


class SteppedLoop(Surrounding):
    def __init__(self, library):
        self._library = library
        self.clock_readings = []

    def prepare(self, server):
        self._path = server.file("socket")
        self._control, self._inherited = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._control.settimeout(hang_timeout(60))
        server.at_end(self._control.close)
        server.at_end(self._inherited.close)

    def arrange(self, command, options):
        # Without I/O threads and TCP, a request that has been sent is there in the next iteration.
        command += ["--unixsocket", self._path, "--io-threads", "1"]
        options["pass_fds"] = [self._inherited.fileno()]
        options["env"] = dict(options["env"], KEEL_TEST_LOOP=str(self._inherited.fileno()), **preload_environment(self._library))

    def _run_iteration(self, step_us):
        self._control.send(MESSAGE.pack(step_us * 1000))
        self.clock_readings += MESSAGE.unpack(self._control.recv(MESSAGE.size))

    @contextlib.contextmanager
    def stepping(self, step_us):
        """Yields a function that sends a request and returns its reply. The loop runs only inside that function."""
        def step(*words):
            client.send(*words)
            self._run_iteration(step_us)
            while not select.select([client.socket], [], [], 0)[0]:
                self._run_iteration(step_us)
            return client.read()

        with Client(path=self._path, timeout=hang_timeout(60)) as client:
            assert client("PING") == "PONG"
            try:
                self._run_iteration(step_us)
                yield step
            finally:
                self._control.send(MESSAGE.pack(RUN_FREELY))
