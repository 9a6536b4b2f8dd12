# SPDX-License-Identifier: BSD-3-Clause
"""What happens to servers of a group, and clients that remember which of their writes a majority confirmed."""
import os
import signal
import threading
import time

from group import retry_if_disconnected
from keel import PATIENCE, wait_for
from resp import Closed, Error


class Writers:
    """Clients that write where the newest primary is, and keep what WAIT confirmed."""

    def __init__(self, server, clients=3):
        self.server = server
        self.confirmed = []
        self._stop = False
        self._threads = [threading.Thread(target=self._write, args=(i,), daemon=True) for i in range(clients)]
        for thread in self._threads:
            thread.start()

    def _write(self, client):
        number = 0
        while not self._stop:
            server = self.server
            try:
                with server.client(timeout=3) as c:
                    while not self._stop and self.server is server:
                        number += 1
                        key = "w:%d:%d" % (client, number)
                        if isinstance(c("SET", key, number), Error):
                            break
                        if c("WAIT", 1, 500) in (1, 2):
                            self.confirmed.append(key)
            except (OSError, Closed):
                pass
            time.sleep(0.005)

    def more(self, count=20):
        before = len(self.confirmed)
        wait_for(lambda: len(self.confirmed) >= before + count, 20, 0.01, "%d more confirmed writes" % count)

    def stop(self):
        self._stop = True
        for thread in self._threads:
            thread.join(20 * PATIENCE)


def lost(server, keys):
    def check_keys():
        with server.client() as c:
            return [c.pipeline([["EXISTS", key] for key in keys[i:i + 500]]) for i in range(0, len(keys), 500)]
    found = retry_if_disconnected(check_keys)
    return [key for key, there in zip(keys, [one for some in found for one in some]) if there != 1]


def hurt(server, fault):
    """Returns what heals it."""
    if fault == "kill":
        server.kill(signal.SIGKILL)
        server.wait_exit()

        def heal():
            server.expect_exit = False
            server.start(ready="loading")
    elif fault == "stop":
        os.kill(server.pid, signal.SIGSTOP)

        def heal():
            os.kill(server.pid, signal.SIGCONT)
    else:
        cable = server.surroundings[0]
        cable.cut()
        heal = cable.mend
    return heal
