// SPDX-License-Identifier: BSD-3-Clause
//
// Sentinel's CLIENT PAUSE of a primary during a planned failover. The pause of FAILOVER ends with the demotion. This one
// lasts until the clients are disconnected, so that none of them gets READONLY.
//
//     CLIENT PAUSE, FAILOVER ─> the replica is primary ─> SLAVEOF, CLIENT KILL ─> CLIENT UNPAUSE
//                            `─> the failover is aborted ───────────────────────> CLIENT UNPAUSE
//
// Invariants:
//   1. The pause has a timeout, so it also ends if this Sentinel stops or loses its connection.
//   2. It is in no transaction, so the failover also works for a user that may not send CLIENT PAUSE.
//   3. CLIENT UNPAUSE is not sent to a server that has reported the pause of another client, which it would end too.
#pragma once

#include <cstdint>

#include "sentinel/host.h"

namespace keel::sentinel {

void pause_writes(Host& host, Instance& server, std::int64_t now_us, std::int64_t duration_ms);
// Does nothing unless this Sentinel has paused the server.
void resume_writes(Host& host, Instance& server, std::int64_t now_us);

}  // namespace keel::sentinel
