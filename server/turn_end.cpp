// SPDX-License-Identifier: BSD-3-Clause
#include "server/turn_end.h"

#include "server/server.h"

namespace keel {

void end_turn(Server& server) {
    server.scheduler.settle();
    server.stream.hand_over();
    server.append_log.write();
    if (server.replicator.active()) server.replicator.send();
    server.clients.flush();
}

}  // namespace keel
