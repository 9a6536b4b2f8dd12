// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/discovery.h"

#include <fmt/core.h>

#include <utility>

#include "conf/settings/replication.h"
#include "replication/node.h"
#include "server/observers/pubsub.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator.h"
#include "server/session/sessions.h"

namespace keel {

std::optional<repl::Voter> Discovery::primary() const {
    const repl::Node& node = deps_.replicator.node();
    const repl::VoterGroup& voters = node.voters();
    const repl::VoterList& list = voters.record().voters;
    if (!voters.active() || voters.lacks_majority() || voters.election().is_candidate()) return std::nullopt;
    // A voter that has restarted empty looks like the first server of a new group.
    if (!list.formed && deps_.settings.replication.consistency_voters > 1) return std::nullopt;
    if (node.follows() && !node.link().up()) return std::nullopt;
    const std::string& id = node.follows() ? voters.primary_id() : voters.record().id;
    if (const repl::Voter* const listed = list.find(id)) return *listed;
    if (node.follows()) return std::nullopt;
    return repl::Voter{id, {deps_.settings.replication.announce_ip, node.link().own_port()}};
}

void Discovery::cron() {
    const std::string& name = deps_.settings.replication.group_name;
    if (name.empty()) return;
    if (!deps_.replicator.follows()) led_until_ms_ = deps_.clock.wall_ms();
    const auto current = primary();
    if (!current || current->address.host.empty()) return;
    const auto previous = std::exchange(announced_, current);
    if (!previous || previous->address == current->address) return;
    pubsub_.publish("+switch-master",
                    fmt::format("{} {} {} {} {}", name, previous->address.host, previous->address.port,
                                current->address.host, current->address.port));
}

// A client that connected to a replica on purpose keeps its connection.
void Discovery::note_refusal(const Session& session, Bytes error) {
    if (deps_.settings.replication.group_name.empty()) return;
    constexpr std::int64_t kDiscoveryLagMs = 1000;  // other voters name this server until they notice the change
    const bool was_primary = session.created_ms <= led_until_ms_ + kDiscoveryLagMs;
    const bool is_isolated = deps_.replicator.node().voters().lacks_majority() && error.starts_with("NOREPLICAS ");
    const bool is_replica_error = error.starts_with("READONLY ") || error.starts_with("MASTERDOWN ");
    const bool is_new = refused_.empty() || refused_.back() != session.id;
    if (is_new && (is_isolated || (was_primary && is_replica_error))) refused_.push_back(session.id);
}

void Discovery::close_refused() {
    // A session with more requests stays open until one of those is refused too.
    for (const std::uint64_t id : std::exchange(refused_, {})) {
        Session* const session = deps_.clients.find(id);
        if (session != nullptr && session->parked == Parked::no && session->input_bytes == 0)
            deps_.clients.close(*session, true);
    }
}

}  // namespace keel
