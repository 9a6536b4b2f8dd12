# SPDX-License-Identifier: BSD-3-Clause
"""When the kernel accepts only part of an io_uring batch, no request is lost and no reply is sent twice."""
import contextlib
import os
import signal
import subprocess

import pytest

from keel import SANITIZED, keel_only, one_thread_only

pytestmark = [keel_only, one_thread_only, pytest.mark.skipif(SANITIZED, reason="preloads a library")]
PARTIAL_SUBMIT = """
#include <liburing.h>
int io_uring_submit_and_wait(struct io_uring* ring, unsigned count) {
    if (ring->sq.sqes[ring->sq.sqe_head & *ring->sq.kring_mask].opcode == OPERATION) ring->sq.sqe_tail -= count / 2;
    return io_uring_submit(ring);
}
"""


@pytest.mark.parametrize("operation", ["RECV", "SEND"])
def test_a_partial_submit_keeps_the_results_of_accepted_operations(start, tmp_path, operation):
    library = str(tmp_path / "partial.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-DOPERATION=IORING_OP_" + operation, "-o", library, "-xc", "-"],
                   input=PARTIAL_SUBMIT, text=True, check=True, timeout=120)
    server = start(environment={"LD_PRELOAD": library})
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(server.client()) for _ in range(8)]
        assert all(c("PING") == "PONG" for c in clients)
        for expected in range(1, 6):
            os.kill(server.pid, signal.SIGSTOP)
            for key, c in enumerate(clients):
                c.send("INCR", key)
            os.kill(server.pid, signal.SIGCONT)
            assert [c.read() for c in clients] == [expected] * len(clients)
    if "io_uring is not to be had" in server.log():
        pytest.skip("the kernel refuses io_uring")
    assert "io_uring fails" in server.log()
