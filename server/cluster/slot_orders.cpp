// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/slot_orders.h"

#include <algorithm>
#include <utility>

#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"
#include "replication/node.h"
#include "server/cluster/cluster_node.h"
#include "server/cluster/dependencies.h"
#include "server/core/waiters.h"
#include "server/replication/replicator.h"
#include "server/storage/command_stream.h"

namespace keel {

namespace {

const char* action_name(cluster::SetSlot::Action action) {
    using Action = cluster::SetSlot::Action;
    switch (action) {
        case Action::migrating: return "MIGRATING";
        case Action::importing: return "IMPORTING";
        case Action::node: return "NODE";
        default: return "STABLE";
    }
}

// Redis, and Valkey before version 8, refuse SETSLOT from their primary.
bool accepts_setslot(const repl::Replica& replica) {
    constexpr std::int64_t kFirstVersion = 8;
    if (!replica.node.empty()) return true;
    return parse_integer(Bytes{replica.version}.substr(0, replica.version.find('.'))).value_or(0) >= kFirstVersion;
}

}  // namespace

bool SlotOrders::can_replicate() const {
    std::size_t online = 0;
    for (const auto& replica : deps_.replicator.node().replicas().all()) {
        if (!replica->is_online() || replica->is_only_snapshot) continue;
        if (!accepts_setslot(*replica)) return false;
        ++online;
    }
    return online > 0;
}

bool SlotOrders::needs_majority(const cluster::SetSlot& command) const {
    const cluster::Nodes& nodes = rules_.nodes();
    const repl::VoterGroup& voters = deps_.replicator.node().voters();
    return command.action == cluster::SetSlot::Action::node && command.node == nodes.self().id &&
           nodes.arrives_from(command.slot) != nullptr && voters.active() && voters.record().voters.formed;
}

bool SlotOrders::must_wait_for_replicas(const cluster::SetSlot& command) const {
    if (can_replicate()) return true;
    const auto& replicas = deps_.replicator.node().replicas().all();
    return needs_majority(command) &&
           std::none_of(replicas.begin(), replicas.end(), [](const auto& replica) { return replica->is_online(); });
}

bool SlotOrders::majority_has(std::uint64_t offset) const {
    const repl::Node& node = deps_.replicator.node();
    return std::cmp_greater_equal(node.count_acked(offset, false) + 1, node.voters().record().voters.majority());
}

bool SlotOrders::all_have(std::uint64_t offset) const {
    const auto& replicas = deps_.replicator.node().replicas().all();
    return std::all_of(replicas.begin(), replicas.end(),
                       [offset](const auto& replica) { return !replica->is_online() || replica->acked >= offset; });
}

bool SlotOrders::changes_nothing(const cluster::SetSlot& command) const {
    const cluster::Nodes& nodes = rules_.nodes();
    return command.action == cluster::SetSlot::Action::stable && nodes.leaves_to(command.slot) == nullptr &&
           nodes.arrives_from(command.slot) == nullptr;
}

void SlotOrders::begin(Context& cx, const cluster::SetSlot& command, std::int64_t timeout_ms) {
    if (changes_nothing(command)) return cx.reply().ok();
    if (!cx.caller->is_obeyed && !cx.caller->deny_blocking) {
        if (const auto query = rules_.migration().query_source(command, deps_.clock.steady_us()))
            return wait_for_source(session_of(cx), command, *query, timeout_ms);
        if (must_wait_for_replicas(command)) return wait_for_replicas(session_of(cx), command, timeout_ms);
    } else if (!cx.caller->is_obeyed) {
        unreplicated_.push_back(command);
    }
    rules_.set_slot(command);
    deps_.cluster->answer_when_saved(cx);
}

void SlotOrders::wait_for_source(Session& session, const cluster::SetSlot& command, std::int64_t query,
                                 std::int64_t timeout_ms) {
    const auto check = [this, command, query, timeout_ms](Session& waiting) {
        const auto report = rules_.migration().source_report(command.slot, query, deps_.clock.steady_us());
        if (!report || deps_.replicator.is_offset_frozen()) return;
        if (!*report) return deps_.waiters.cancel(waiting.id, report->error());
        if (!is_still_valid(waiting, command)) return;
        if (must_wait_for_replicas(command)) return wait_for_replicas(waiting, command, timeout_ms);
        finish(waiting, command);
    };
    deps_.waiters.suspend(session, {.reason = WaitReason::slot_order, .check = check});
}

void SlotOrders::wait_for_replicas(Session& session, const cluster::SetSlot& command, std::int64_t timeout_ms) {
    replicate(command);
    deps_.replicator.ask_for_acks();
    const auto check = [this, command, offset = deps_.replicator.node().history().offset()](Session& waiting) {
        if (needs_majority(command) && !majority_has(offset)) return;
        if (all_have(offset) && is_still_valid(waiting, command)) finish(waiting, command);
    };
    deps_.waiters.suspend(session, {.reason = WaitReason::slot_order,
                                    .timeout_ms = timeout_ms,
                                    .timeout_reply = [](Reply& out) { out.error(errors::kNoReplicas); },
                                    .check = check});
}

bool SlotOrders::is_still_valid(const Session& session, const cluster::SetSlot& command) {
    const Status valid = rules_.migration().check(command);
    if (!valid) deps_.waiters.cancel(session.id, valid.error());
    return static_cast<bool>(valid);
}

void SlotOrders::finish(Session& session, const cluster::SetSlot& command) {
    // Giving away the last slot makes this node a replica, which must not cancel this client's own wait.
    deps_.cluster->wait_until_saved(session);
    rules_.set_slot(command);
    deps_.cluster->wait_until_saved(session);  // now for the save that has the change
}

void SlotOrders::replicate(const cluster::SetSlot& command) {
    std::string request;
    const std::string slot = integer_text(command.slot);
    if (command.action == cluster::SetSlot::Action::stable)
        append_request(request, {"CLUSTER", "SETSLOT", slot, "STABLE"});
    else
        append_request(request, {"CLUSTER", "SETSLOT", slot, action_name(command.action), command.node});
    deps_.stream.tell_replicas(request);
}

// A snapshot does not contain the migration state.
void SlotOrders::update_new_replicas() {
    using Action = cluster::SetSlot::Action;
    const cluster::Nodes& nodes = rules_.nodes();
    const auto& replicas = deps_.replicator.node().replicas().all();
    const auto online = static_cast<std::size_t>(
        std::count_if(replicas.begin(), replicas.end(), [](const auto& replica) { return replica->is_online(); }));
    const bool is_new = online > std::exchange(online_, online);
    if (!is_new || (nodes.leaving().empty() && nodes.arriving().empty()) || !can_replicate()) return;
    for (const auto& [slot, target] : nodes.leaving()) replicate({Action::migrating, slot, target->id});
    for (const auto& [slot, source] : nodes.arriving()) replicate({Action::importing, slot, source->id});
}

void SlotOrders::settle() {
    if (deps_.replicator.follows()) {
        unreplicated_.clear();
    } else if (!deps_.replicator.is_offset_frozen()) {
        update_new_replicas();
        if (!unreplicated_.empty() && can_replicate()) {
            for (const cluster::SetSlot& command : unreplicated_) replicate(command);
        }
        unreplicated_.clear();
    }
    deps_.waiters.check(WaitReason::slot_order);
}

}  // namespace keel
