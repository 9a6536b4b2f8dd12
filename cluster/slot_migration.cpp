// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/slot_migration.h"

#include <fmt/format.h>

#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

// Tools compare these texts.
constexpr ErrorText kTargetIsReplica{"ERR Target node is not a master"};
constexpr ErrorText kTargetIsSelf{"ERR Target node is myself"};

bool has_replaced(const Node& primary, const Node& former) {
    // Two primaries with slots can share a shard id, for example after CLUSTER RESET on Redis or an older release.
    return &former != &primary && in_one_shard(former, primary) &&
           (former.is_replica || (former.slot_count == 0 && former.epoch < primary.epoch));
}

}  // namespace

// ---- Commands

Status SlotMigration::check(const SetSlot& command) const {
    using Action = SetSlot::Action;
    if (command.action == Action::stable) return {};
    const Nodes& nodes = cx_.nodes;
    const unsigned slot = command.slot;
    const Node* const owner = nodes.owner(slot);
    const Node* const node = nodes.find(command.node);
    if (command.action == Action::migrating && owner != &nodes.leader())
        return Error{fmt::format("ERR I'm not the owner of hash slot {}", slot)};
    if (command.action == Action::importing && owner == &nodes.leader())
        return Error{fmt::format("ERR I'm already the owner of hash slot {}", slot)};
    if (node == nullptr && command.action == Action::node)
        return Error{fmt::format("ERR Unknown node {}", command.node)};
    if (node == nullptr) return Error{fmt::format("ERR I don't know about node {}", command.node)};
    if (node->is_replica) return kTargetIsReplica;
    if (command.action != Action::node) return node->is_self ? Status{kTargetIsSelf} : Status{};
    // Whether the target's claim or this command arrives first must not decide if the tool sees the error.
    const bool is_giving_up = owner == &nodes.self() || (interrupted_.test(slot) && !nodes.self().is_replica);
    if (is_giving_up && !node->is_self && cx_.host.has_keys(slot))
        return Error{fmt::format(
            "ERR Can't assign hashslot {} to a different node while I still hold keys for this hash slot.", slot)};
    return {};
}

bool SlotMigration::apply(const SetSlot& command, std::int64_t now) {
    Nodes& nodes = cx_.nodes;
    const unsigned slot = command.slot;
    Node* const node = nodes.find(command.node);
    KEEL_CHECK(node != nullptr || command.action == SetSlot::Action::stable);
    interrupted_.clear(slot);
    const bool keeps_slot = command.action == SetSlot::Action::stable ||
                            (command.action == SetSlot::Action::node && node == &nodes.leader());
    if (!keeps_slot) imported_.erase(slot);
    switch (command.action) {
        case SetSlot::Action::migrating: nodes.set_leaving(slot, node); return false;
        case SetSlot::Action::importing: nodes.set_arriving(slot, node); return false;
        case SetSlot::Action::stable:
            nodes.set_leaving(slot, nullptr);
            nodes.set_arriving(slot, nullptr);
            return false;
        case SetSlot::Action::node: break;
    }
    const bool is_giving_up = nodes.owner(slot) == &nodes.self() && !node->is_self;
    KEEL_CHECK(!is_giving_up || !cx_.host.has_keys(slot));
    // The target takes an epoch that this node has not seen yet. This node must not reuse it if the slot comes back.
    if (is_giving_up && nodes.leaves_to(slot) == node) cx_.epochs.skip();
    if (!cx_.host.has_keys(slot)) nodes.set_leaving(slot, nullptr);
    const Node* const source = nodes.arrives_from(slot);
    if (node != &nodes.leader() || source == nullptr) return false;
    imported_[slot] = {source->id, now};
    nodes.set_arriving(slot, nullptr);
    return true;
}

void SlotMigration::forget(unsigned slot) {
    cx_.nodes.set_arriving(slot, nullptr);
    imported_.erase(slot);
    interrupted_.clear(slot);
}

void SlotMigration::ignore_stale_claims(const SlotSet& slots, const std::string& source, std::int64_t now) {
    slots.each([&](unsigned slot) { imported_[slot] = {source, now}; });
}

void SlotMigration::reset() {
    cx_.nodes.end_moves();
    imported_.clear();
    interrupted_ = {};
}

// ---- Claims of other nodes

bool SlotMigration::is_in_shard_of(const std::string& id, const Node& node) const {
    const Node* const member = cx_.nodes.find(id);
    return member != nullptr && in_one_shard(*member, node);
}

bool SlotMigration::yields(unsigned slot, const Node& claimant, bool has_greater_epoch, std::int64_t now) const {
    const Node& self = cx_.nodes.self();
    KEEL_CHECK(cx_.nodes.owner(slot) == &cx_.nodes.leader());
    if (in_one_shard(claimant, self)) return has_greater_epoch;
    if (!self.is_replica && cx_.nodes.leaves_to(slot) == &claimant && !cx_.host.has_keys(slot)) return true;
    const auto import = imported_.find(slot);
    const bool is_stale = import != imported_.end() && is_in_shard_of(import->second.source, claimant) &&
                          now - import->second.completed_us <= cx_.node_timeout_us();
    return has_greater_epoch && !is_stale;
}

// After a failover on either side, the migration continues with the new primary. Any other change of owner ends it.
void SlotMigration::on_new_owner(const SlotSet& slots, Node& owner) {
    Nodes& nodes = cx_.nodes;
    if (nodes.leaving().empty() && nodes.arriving().empty() && imported_.empty()) return;
    slots.each([&](unsigned slot) {
        if (nodes.leaves_to(slot) != nullptr && !in_one_shard(owner, nodes.self())) {
            // `redis-cli --cluster fix` runs DELSLOTS first, and must be able to assign the slot afterwards.
            if (nodes.owner(slot) == &nodes.leader() && cx_.host.has_keys(slot)) interrupted_.set(slot);
            nodes.set_leaving(slot, nullptr);
        }
        imported_.erase(slot);
        const Node* const source = nodes.arrives_from(slot);
        if (source != nullptr && source != &owner)
            nodes.set_arriving(slot, in_one_shard(owner, *source) ? &owner : nullptr);
    });
}

SlotSet SlotMigration::on_claims(Node& primary, const SlotSet& slots) {
    Nodes& nodes = cx_.nodes;
    for (const auto& [slot, target] : Nodes::Moves{nodes.leaving()}) {
        if (has_replaced(primary, *target)) nodes.set_leaving(slot, &primary);
    }
    SlotSet given_up;
    if (nodes.self().is_replica) return given_up;
    // The operator completed the migration on the source, and a failover in this shard lost the last step.
    for (const auto& [slot, source] : Nodes::Moves{nodes.arriving()}) {
        if ((source != &primary && !has_replaced(primary, *source)) || slots.test(slot)) continue;
        nodes.set_arriving(slot, nullptr);
        const Node* const owner = nodes.owner(slot);
        if (owner == nullptr || (!owner->is_self && in_one_shard(*owner, primary))) given_up.set(slot);
    }
    return given_up;
}

bool SlotMigration::redirect_from_replicas_of(Node& primary) {
    SlotSet slots;
    for (const auto& [slot, target] : cx_.nodes.leaving()) {
        if (target->primary == &primary) slots.set(slot);
    }
    slots.each([&](unsigned slot) { cx_.nodes.set_leaving(slot, &primary); });
    return !slots.empty();
}

void SlotMigration::on_heartbeat(const Node& primary, const SlotSet& slots) {
    std::erase_if(imported_,
                  [&](const auto& import) { return import.second.source == primary.id && !slots.test(import.first); });
}

// ---- Keys outside database 0

std::optional<std::int64_t> SlotMigration::query_source(const SetSlot& command, std::int64_t now) {
    Node* const source = cx_.nodes.arrives_from(command.slot);
    const bool completes = command.action == SetSlot::Action::node && command.node == cx_.nodes.self().id;
    if (!completes || source == nullptr || !source->has_several_databases) return std::nullopt;
    queries_[command.slot] = {.source = source->id, .sent_us = now, .has_keys = {}};
    cx_.bus.ping(*source);
    return now;
}

std::optional<Status> SlotMigration::source_report(unsigned slot, std::int64_t query, std::int64_t now) const {
    const auto found = queries_.find(slot);
    if (found == queries_.end()) return Status{};
    const std::optional<bool> has_keys = found->second.has_keys;
    if (!has_keys) return now - query > cx_.node_timeout_us() ? std::optional{Status{}} : std::nullopt;
    if (!*has_keys) return Status{};
    return Status{
        Error{fmt::format("ERR Can't assign hashslot {} to this node while node {} still holds keys for it in "
                          "a database other than 0. Migrate the keys of all databases first.",
                          slot, found->second.source)}};
}

void SlotMigration::handle_extensions(const Node& sender, const Extensions& extensions) {
    if (!extensions.slot_queries.empty()) unanswered_[sender.id] = extensions.slot_queries;
    for (const SlotQuery& report : extensions.slot_reports) {
        const auto found = queries_.find(report.slot);
        if (found == queries_.end() || found->second.source != sender.id) continue;
        if (static_cast<std::uint64_t>(found->second.sent_us) == report.id) found->second.has_keys = report.has_keys;
    }
}

// A query is repeated in every heartbeat until it is answered.
void SlotMigration::add_extensions(const Node& to, Extensions& extensions) {
    for (const auto& [slot, query] : queries_) {
        if (query.source != to.id || query.has_keys) continue;
        extensions.slot_queries.push_back({.id = static_cast<std::uint64_t>(query.sent_us), .slot = slot});
    }
    const auto asked = unanswered_.find(to.id);
    if (asked == unanswered_.end()) return;
    for (SlotQuery report : asked->second) {
        report.has_keys =
            cx_.nodes.owner(report.slot) == &cx_.nodes.leader() && cx_.host.has_keys_outside_db0(report.slot);
        extensions.slot_reports.push_back(report);
    }
    unanswered_.erase(asked);
}

void SlotMigration::tick(std::int64_t now) {
    // Twice the timeout, so that an answer that arrives at the last moment is still read.
    std::erase_if(queries_, [&](const auto& query) { return now - query.second.sent_us > 2 * cx_.node_timeout_us(); });
    std::erase_if(imported_,
                  [&](const auto& import) { return now - import.second.completed_us > cx_.node_timeout_us(); });
}

void SlotMigration::check_invariants() const {
    const Nodes& nodes = cx_.nodes;
    for (const auto& [slot, target] : nodes.leaving()) KEEL_CHECK(!target->is_self);
    for (const auto& [slot, source] : nodes.arriving()) KEEL_CHECK(!source->is_self);
}

}  // namespace keel::cluster
