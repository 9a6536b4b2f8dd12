// SPDX-License-Identifier: BSD-3-Clause
//
// The list of the event loop's tasks, in their order (server/core/scheduler.h).
#pragma once

namespace keel {

struct Server;

// Call once, when all parts of the server exist.
void schedule_tasks(Server& server);

}  // namespace keel
