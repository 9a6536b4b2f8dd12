// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/slot_orders.h"

#include <algorithm>

#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"
#include "replication/node.h"
#include "server/cluster/cluster_node.h"
#include "server/server.h"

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
    for (const auto& replica : server_.replicator.node().replicas().all()) {
        if (!replica->is_online() || replica->is_only_snapshot) continue;
        if (!understands_orders(*replica)) return false;
        ++online;
    }
    return online > 0;
}

bool SlotOrders::all_have(std::uint64_t offset) const {
    const auto& replicas = server_.replicator.node().replicas().all();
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
        return server_.cluster->answer_when_saved(cx);
    }
    tell(order);
    server_.replicator.ask_for_acks();
    Session& session = session_of(cx);
    session.parked = Parked::blocked;
    session.waiting_bytes = sizeof(Waiter);
    waiters_.push_back({session.id, order, server_.replicator.node().history().offset(),
                        server_.clock.steady_us() + timeout_ms * 1000});
}

void SlotOrders::tell(const Order& order) {
    std::string command;
    const std::string slot = integer_text(order.slot);
    if (order.what == Order::What::is_stable)
        append_request(command, {"CLUSTER", "SETSLOT", slot, "STABLE"});
    else
        append_request(command, {"CLUSTER", "SETSLOT", slot, word_of(order.what), order.node});
    server_.stream.tell_replicas(command);
}

// A replica that is new has not heard of moves that began before.
void SlotOrders::look_for_new_replicas() {
    const cluster::Nodes& nodes = rules_.nodes();
    const auto& replicas = server_.replicator.node().replicas().all();
    const auto online = static_cast<std::size_t>(
        std::count_if(replicas.begin(), replicas.end(), [](const auto& replica) { return replica->is_online(); }));
    const bool is_new = online > std::exchange(online_, online);
    if (!is_new || (nodes.leaving().empty() && nodes.arriving().empty()) || !is_told()) return;
    for (const auto& [slot, to] : nodes.leaving()) tell({Order::What::leaves, slot, to->id});
    for (const auto& [slot, from] : nodes.arriving()) tell({Order::What::arrives, slot, from->id});
}

void SlotOrders::settle() {
    if (!server_.replicator.follows() && !server_.replicator.is_offset_frozen()) look_for_new_replicas();
    if (waiters_.empty()) [[likely]]
        return;
    const std::int64_t now_us = server_.clock.steady_us();
    std::vector<Waiter> over;
    std::erase_if(waiters_, [&](const Waiter& waiter) {
        const bool ends = waiter.deadline_us <= now_us || all_have(waiter.offset) || server_.replicator.follows();
        if (ends) over.push_back(waiter);
        return ends;
    });
    for (const Waiter& waiter : over) {
        Session* const session = server_.clients.find(waiter.session);
        if (session == nullptr || session->closing) continue;
        const bool is_told = all_have(waiter.offset) && !server_.replicator.follows();
        const Status possible = is_told ? rules_.check(waiter.order) : Status{errors::kNoReplicas};
        if (possible) {
            rules_.carry_out(waiter.order);
            server_.cluster->answer_when_saved(waiter.session);
            continue;
        }
        session->parked = Parked::no;
        session->waiting_bytes = 0;
        server_.dispatcher.answer_late(*session, [&possible](Reply& out) { out.error(possible.error()); });
        server_.clients.wrote_to(*session);
        server_.clients.wake(*session);
    }
}

void SlotOrders::forget(const Session& session) {
    std::erase_if(waiters_, [&session](const Waiter& waiter) { return waiter.session == session.id; });
}

}  // namespace keel
