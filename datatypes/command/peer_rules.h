// SPDX-License-Identifier: BSD-3-Clause
//
// Whose rules a command follows, where Redis, Valkey and keel give it different meanings.
//
//     if (replays_peer(cx)) ...        the command comes from the stream, AOF or slot migration of Redis or Valkey
//
// Invariants:
//   1. The answer is the same on a replica, on the replicas of that replica, and when its AOF is loaded.
//   2. It is false for clients, and for the commands that earlier keel releases propagated.
//   3. It can remain true after a promotion. So keel propagates only commands that have the same effect under all rules.
#pragma once

#include "datatypes/command/context.h"

namespace keel {

// Call it only where the answer matters: each batch of commands that asks gets an annotation in a replica's AOF.
[[nodiscard]] inline bool replays_peer(const Context& cx) {
    if (!cx.caller->replays_peer) return false;
    cx.caller->used_peer_order = true;
    return true;
}

// Whether keel has propagated the command, possibly an earlier release. The same advice applies.
[[nodiscard]] inline bool replays_keel(const Context& cx) { return cx.caller->is_obeyed && !replays_peer(cx); }

}  // namespace keel
