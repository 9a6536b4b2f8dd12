// SPDX-License-Identifier: BSD-3-Clause
#include "server/turn_end.h"

#include "server/server.h"

namespace keel {

void end_turn(Server& server) {
    server.scheduler.settle();
    if (server.keyspace.changes.has_records()) server.dispatcher.drain_effects();
    server.stream.hand_over();
    server.append_log.write();
    if (server.replicator.active()) server.replicator.send();
    server.stream.note_recorded();
    server.clients.flush();
}

}  // namespace keel
