// SPDX-License-Identifier: BSD-3-Clause
//
// The list of the event loop's tasks, in their order (server/core/scheduler.h). Features are not named here: they are
// services (server/core/service.h).
#pragma once

namespace keel {

struct Server;

// Call once, when all parts of the server exist.
void schedule_tasks(Server& server);

}  // namespace keel
