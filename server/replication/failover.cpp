// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/failover.h"

#include "conf/config.h"
#include "conf/settings/replication.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator.h"
#include "server/replication/settings_exchange.h"
#include "server/session/pause.h"
#include "server/session/sessions.h"
#include "server/storage/command_stream.h"

namespace keel {

namespace {
constexpr ErrorText kShuttingDown{"ERR FAILOVER is not possible: this server is shutting down."};
}  // namespace

Failover::Failover(const ReplicationDependencies& deps)
    : deps_(deps), rules_(*this, deps.replicator.node(), deps.settings, deps.clock) {}

Status Failover::begin(const Request& request) {
    if (deps_.pause.is_held_for(Pause::Reason::shutdown)) return kShuttingDown;
    return rules_.begin(request);
}

void Failover::cron() {
    if (!deps_.pause.is_held_for(Pause::Reason::shutdown)) rules_.begin_if_needed();
}

void Failover::pause_writes(bool paused) {
    if (paused) {
        deps_.pause.hold(Pause::Reason::failover);
        return deps_.stream.hand_over();
    }
    deps_.pause.release(Pause::Reason::failover);
    if (!deps_.pause.spans_demotion()) deps_.clients.wake_all(Parked::paused);  // else when CLIENT PAUSE ends
}

void Failover::request_acks() { deps_.replicator.ask_for_acks(); }

Status Failover::check_successor(const repl::Replica& replica) {
    return deps_.settings_exchange.check_successor(replica.session);
}

void Failover::demote(const repl::Address& successor) {
    Replication& settings = deps_.config.edit(deps_.settings.replication);
    settings.primary_host = successor.host;
    settings.primary_port = successor.port;
    deps_.replicator.follow(successor.host, successor.port, true);
}

void Failover::promote() {
    Replication& settings = deps_.config.edit(deps_.settings.replication);
    settings.primary_host.clear();
    settings.primary_port = 0;
    deps_.replicator.lead();
}

}  // namespace keel
