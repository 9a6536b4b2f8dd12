// SPDX-License-Identifier: BSD-3-Clause
//
// Servers at a replica's address that are primaries, or replicate from the wrong server. They are reconfigured as by Redis,
// unless they are demonstrably part of another group.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "sentinel/group.h"
#include "sentinel/write_pause.h"

namespace keel::sentinel {

// ---- Foreign servers

// Unknown replication ids alone prove nothing: a member with an empty volume has them too, and must not stay a second primary.
void Group::classify(Instance& server) {
    const ServerReport& report = server.report;
    if (report.is_loading) return;
    const bool has_member_primary =
        !report.is_primary && (is_member(report.primary) || replicates_from(server, *primary_));
    if (lineage_.includes(report) || server.served_as_primary() || (has_member_primary && !is_foreign(*primary_))) {
        server.foreign_us = 0;
        return;
    }
    const auto is_ours = [this](const repl::Address& address) { return is_member(address); };
    // A member that returned empty may have a replica that returned at a new address.
    const bool has_foreign_link = report.is_primary
                                      ? !report.began_empty && !report.replicas.empty() &&
                                            std::none_of(report.replicas.begin(), report.replicas.end(), is_ours)
                                      : report.link_up && !is_member(report.primary);
    if (!has_foreign_link) return;
    const bool is_new = !is_foreign(server);
    server.foreign_us = clock_.steady_us();
    if (is_new)
        emit_event(Host::Level::warning, "-foreign-data", server,
                   "#belongs to another replication group; remove it with SENTINEL FORGET or add it with REPLICAOF");
}

// The verdict outlasts a failover of the other group, during which the server has no replication link.
bool Group::is_foreign(const Instance& server) const {
    const std::int64_t validity_ms = std::max(settings_.failover_timeout_ms, 3 * common_.times.info_ms);
    return server.foreign_us != 0 && clock_.steady_us() - server.foreign_us < validity_ms * kMsUs;
}

bool Group::is_member(const repl::Address& reported) const {
    const Instance* const server = server_at(host_.known_as(reported));
    return server != nullptr && !is_foreign(*server);
}

// Includes a replica of another group that has yet to connect to its primary.
bool Group::may_be_foreign(const Instance& server) const {
    const ServerReport& report = server.report;
    if (is_foreign(server)) return true;
    return server.info_us != 0 && !report.is_primary && !lineage_.includes(report) && !server.served_as_primary() &&
           !is_member(report.primary) && !replicates_from(server, *primary_);
}

// ---- Repair

// The replica's address as the primary reports it, or null.
const repl::Address* Group::listed_address(const Instance& replica, const Instance& primary) const {
    const auto& listed = primary.report.replicas;
    const auto found = std::find_if(listed.begin(), listed.end(),
                                    [&](const repl::Address& at) { return host_.known_as(at) == replica.address; });
    return found == listed.end() ? nullptr : &*found;
}

bool Group::replicates_from(const Instance& replica, const Instance& primary) const {
    const ServerReport& report = replica.report;
    if (report.is_primary) return false;
    const repl::Address configured = host_.known_as(report.primary);
    if (configured == primary.address) return true;
    // The replica may know the primary by a name or address that this Sentinel does not.
    return report.link_up && report.replid == primary.report.replid && server_at(configured) == nullptr &&
           listed_address(replica, primary) != nullptr;
}

bool Group::is_misconfigured(const Instance& replica) const {
    return replica.has_current_report() && !is_foreign(replica) && !replicates_from(replica, *primary_);
}

// Whether the server is the old primary, and has not been promoted again since. A server without keys has nothing to lose.
bool Group::is_replaced_primary(const Instance& server, const Instance& successor) const {
    const ServerReport& report = server.report;
    const bool is_identified = lineage_.includes(report) || server.served_as_primary() || !report.has_keys;
    const bool descends_from_successor =
        std::find(report.replids.begin(), report.replids.end(), successor.report.replid) != report.replids.end();
    return report.is_primary && is_identified && !descends_from_successor;
}

std::int64_t Group::repair_delay_us(const Instance& replica) const {
    const auto count = [](const Members& members, const auto& holds) {
        return static_cast<std::size_t>(std::count_if(members.begin(), members.end(), holds));
    };
    if (replica.report.is_primary) {
        // Writes to a replaced primary are lost, so it is demoted at once, unless this Sentinel may have missed a failover.
        const std::size_t in_touch = 1 + count(sentinels_, [this](const auto& sentinel) {
                                         return clock_.steady_us() - sentinel->hello_received_us < propagation_us() / 2;
                                     });
        const bool is_certain =
            replica.awaits_demotion && in_touch >= majority() && is_replaced_primary(replica, *primary_);
        return is_certain ? 0 : propagation_us();
    }
    // Redis always waits for the failover timeout: the leader may be observing `parallel-syncs`, or the operator may be moving
    // the replica to another group.
    const std::size_t syncing = count(replicas_, [this](const auto& other) {
        const bool is_pending =
            other->is_connected && other->replicaof_us >= other->info_us && other->replicaof_us != 0;
        return is_pending ||
               (other->has_current_report() && !other->report.link_up && replicates_from(*other, *primary_));
    });
    const bool may_start = syncing < settings_.parallel_syncs && is_member(replica.report.primary);
    return may_start ? propagation_us() : std::max(propagation_us(), settings_.failover_timeout_ms * kMsUs);
}

void Group::repair_replicas() {
    const std::int64_t now_us = clock_.steady_us();
    const auto is_fresh = [now_us](const Instance& server) {
        return server.has_current_report() && !server.is_sdown && !server.is_loading() &&
               server.info_us >= server.role_us && now_us - server.info_us <= 3 * kSecondUs;
    };
    const bool has_data = primary_data_ == PrimaryData::accepted || primary_data_ == PrimaryData::undecided;
    if (state_ != State::none || !has_data || !is_fresh(*primary_) || is_foreign(*primary_)) return;
    for (const auto& entry : replicas_) {
        Instance& replica = *entry;
        if (!is_fresh(replica) || replica.info_us <= std::max(replica.replicaof_us, diverged_us_)) continue;
        if (!is_misconfigured(replica)) {
            replica.awaits_demotion = false;
            replica.primary_run_id.clear();
            continue;
        }
        if (listed_address(*primary_, replica) != nullptr) continue;  // the two would replicate from each other
        if (now_us - std::max(replica.role_us, replica.sdown_changed_us) < repair_delay_us(replica)) continue;
        if (make_replica(replica, *primary_))
            emit_event(Host::Level::notice, replica.report.is_primary ? "+convert-to-slave" : "+fix-slave-config",
                       replica);
    }
}

// Returns false if the command was not sent.
bool Group::make_replica(Instance& server, const Instance& primary) {
    constexpr std::int64_t kLogPeriodUs = 60 * kSecondUs;
    KEEL_CHECK(&server != &primary && !is_foreign(server) && !is_foreign(primary));
    KEEL_CHECK(primary.has_current_report() && primary.report.is_primary);
    const std::int64_t now_us = clock_.steady_us();
    if (!server.has_current_report() || now_us - server.replicaof_us < kSecondUs) return false;
    if (!server.report.run_id.empty() && server.report.run_id == primary.report.run_id) {
        server.replicaof_us = now_us + kLogPeriodUs;
        host_.log(fmt::format("Replica {} of {} has the run id of the primary {}. Remove it with SENTINEL FORGET",
                              label(server.address), name_, label(primary.address)));
        return false;
    }
    const repl::Address shown = host_.shown(primary.address);
    send_replicaof(server, shown.host, std::to_string(shown.port));
    return true;
}

void Group::send_replicaof(Instance& server, const std::string& host, const std::string& port) {
    KEEL_CHECK(!is_foreign(server));
    server.replicaof_us = clock_.steady_us();
    server.replicaof_request = {"SLAVEOF", host, port};
    host_.send(server, RequestKind::command, {"MULTI"});
    host_.send(server, RequestKind::command, server.replicaof_request);
    rewrite_config_and_kill_clients(server);
    host_.send(server, RequestKind::replicaof_exec, {"EXEC"});
}

// A server at `maxmemory` queues no command. It also aborts the transaction if CONFIG is renamed or not permitted.
void Group::handle_replicaof_reply(Instance& server, RequestKind request, const Answer& answer) {
    server.replicaof_us = std::max(server.replicaof_us, clock_.steady_us());
    const Answer& result = answer.all.empty() ? answer : answer.all.front();
    if (request == RequestKind::replicaof_exec && answer.is_error && answer.text.starts_with("EXECABORT"))
        return host_.send(server, RequestKind::replicaof_retry, server.replicaof_request);
    if (result.is_error && result.text != server.auth_error)
        host_.log(fmt::format("Server {} of {} rejected SLAVEOF: {}", label(server.address), name_, result.text));
    // The clients are disconnected, and the rest of FAILOVER has its own pause.
    if (request == RequestKind::replicaof_exec && result.text.find("while failing over") != std::string::npos)
        resume_writes(host_, server, clock_.steady_us());
    if (result.is_error) return;
    server.awaits_demotion = false;  // if it is a primary again later, another Sentinel may have promoted it
    if (request == RequestKind::replicaof_retry) rewrite_config_and_kill_clients(server);
    resume_writes(host_, server, clock_.steady_us());
}

// The new role survives a restart, and clients ask for the primary's address again. The slow rewrite comes last: writers
// could move to a new primary meanwhile, and would be disconnected between a write and its reply.
void Group::rewrite_config_and_kill_clients(Instance& server) {
    host_.send(server, RequestKind::command, {"CLIENT", "KILL", "TYPE", "normal"});
    host_.send(server, RequestKind::command, {"CLIENT", "KILL", "TYPE", "pubsub"});
    host_.send(server, RequestKind::command, {"CONFIG", "REWRITE"});
}

}  // namespace keel::sentinel
