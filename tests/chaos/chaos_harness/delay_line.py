# SPDX-License-Identifier: BSD-3-Clause
"""A TUN device that returns each packet to the router after a delay. Unlike netem, it is in nearly every kernel."""
import collections
import fcntl
import os
import select
import struct
import threading
import time
from pathlib import Path

DEVICE = "delay"
TUN = Path("/dev/net/tun")
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000


class DelayLine:
    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self.packets = 0
        self._descriptor = os.open(TUN, os.O_RDWR)
        fcntl.ioctl(self._descriptor, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
        for device in "all", DEVICE:  # of the sandbox; a packet returns on another device than that of its sender
            Path(f"/proc/sys/net/ipv4/conf/{device}/rp_filter").write_text("0")
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self) -> None:
        queue = collections.deque[tuple[float, bytes]]()
        while True:
            timeout = max(queue[0][0] - time.monotonic(), 0) if queue else None
            if select.select([self._descriptor], [], [], timeout)[0]:
                packet = os.read(self._descriptor, 1 << 16)
                queue.append((time.monotonic() + self.seconds, packet))
            while queue and queue[0][0] <= time.monotonic():
                os.write(self._descriptor, queue.popleft()[1])
                self.packets += 1
