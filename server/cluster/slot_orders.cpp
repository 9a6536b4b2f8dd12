// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/slot_orders.h"

#include <algorithm>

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

const char* word_of(cluster::ThisNode::SlotOrder::What what) {
    using What = cluster::ThisNode::SlotOrder::What;
    switch (what) {
        case What::leaves: return "MIGRATING";
        case What::arrives: return "IMPORTING";
        case What::belongs: return "NODE";
        default: return "STABLE";
    }
}

// Redis and old versions of Valkey take no such order from their primary.
bool understands_orders(const repl::Replica& replica) {
    constexpr std::int64_t kFirstVersion = 8;
    if (!replica.node.empty()) return true;
    return parse_integer(Bytes{replica.version}.substr(0, replica.version.find('.'))).value_or(0) >= kFirstVersion;
}

}  // namespace

bool SlotOrders::is_told() const {
    std::size_t online = 0;
    for (const auto& replica : deps_.replicator.node().replicas().all()) {
        if (!replica->is_online() || replica->is_only_snapshot) continue;
        if (!understands_orders(*replica)) return false;
        ++online;
    }
    return online > 0;
}

bool SlotOrders::all_have(std::uint64_t offset) const {
    const auto& replicas = deps_.replicator.node().replicas().all();
    return std::all_of(replicas.begin(), replicas.end(),
                       [offset](const auto& replica) { return !replica->is_online() || replica->acked >= offset; });
}

bool SlotOrders::changes_nothing(const Order& order) const {
    const cluster::Nodes& nodes = rules_.nodes();
    return order.what == Order::What::is_stable && nodes.leaves_to(order.slot) == nullptr &&
           nodes.arrives_from(order.slot) == nullptr;
}

void SlotOrders::begin(Context& cx, const Order& order, std::int64_t timeout_ms) {
    if (changes_nothing(order)) return cx.reply().ok();
    if (cx.caller->is_obeyed || cx.caller->deny_blocking || !is_told()) {
        rules_.carry_out(order);
        return deps_.cluster->answer_when_saved(cx);
    }
    tell(order);
    deps_.replicator.ask_for_acks();
    const std::uint64_t offset = deps_.replicator.node().history().offset();
    deps_.waiters.suspend(session_of(cx),
                          {.reason = WaitReason::slot_order,
                           .timeout_ms = std::max<std::int64_t>(timeout_ms, 1),
                           .timeout_reply = [](Reply& out) { out.error(errors::kNoReplicas); },
                           .check = [this, order, offset](Session& session) { check(session, order, offset); }});
}

void SlotOrders::check(Session& session, const Order& order, std::uint64_t offset) {
    if (!all_have(offset)) return;
    if (const Status possible = rules_.check(order); !possible)
        return deps_.waiters.cancel(session.id, possible.error());
    // Giving away the last slot makes this node a replica, which must not cancel this client's own wait.
    deps_.cluster->wait_until_saved(session);
    rules_.carry_out(order);
    deps_.cluster->wait_until_saved(session);  // now for the save that has the change
}

void SlotOrders::tell(const Order& order) {
    std::string command;
    const std::string slot = integer_text(order.slot);
    if (order.what == Order::What::is_stable)
        append_request(command, {"CLUSTER", "SETSLOT", slot, "STABLE"});
    else
        append_request(command, {"CLUSTER", "SETSLOT", slot, word_of(order.what), order.node});
    deps_.stream.tell_replicas(command);
}

// A replica that is new has not heard of moves that began before.
void SlotOrders::look_for_new_replicas() {
    const cluster::Nodes& nodes = rules_.nodes();
    const auto& replicas = deps_.replicator.node().replicas().all();
    const auto online = static_cast<std::size_t>(
        std::count_if(replicas.begin(), replicas.end(), [](const auto& replica) { return replica->is_online(); }));
    const bool is_new = online > std::exchange(online_, online);
    if (!is_new || (nodes.leaving().empty() && nodes.arriving().empty()) || !is_told()) return;
    for (const auto& [slot, to] : nodes.leaving()) tell({Order::What::leaves, slot, to->id});
    for (const auto& [slot, from] : nodes.arriving()) tell({Order::What::arrives, slot, from->id});
}

void SlotOrders::settle() {
    if (!deps_.replicator.follows() && !deps_.replicator.is_offset_frozen()) look_for_new_replicas();
    deps_.waiters.check(WaitReason::slot_order);
}

}  // namespace keel
