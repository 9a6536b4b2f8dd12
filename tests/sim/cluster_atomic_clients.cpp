// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_atomic_clients.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

namespace keel::sim {

namespace {

bool counter_starts_with(const Counter& counter, const Counter& prefix) {
    return prefix.size() <= counter.size() && std::equal(prefix.begin(), prefix.end(), counter.begin());
}

}  // namespace

void AtomicClients::increment(unsigned slot) {
    for (const auto& host : hosts_) {
        if (!host || !host->serves(slot)) continue;
        host->write({.slot = slot, .increments = {world_.new_write()}});
        AtomicMember& member = host->member();
        if (world_.plan().has_voters)
            pending_.push_back({&member, member.role_changes(), member.offset(), slot, member.counters().at(slot)});
    }
}

void AtomicClients::acknowledge(unsigned slot, const Counter& value) {
    Acknowledged& known = acknowledged_.at(slot);
    if (counter_starts_with(value, known.value))
        known = {.value = value};
    else if (!counter_starts_with(known.value, value))
        world_.fail(fmt::format("slot {} has acknowledged increments in two histories", slot));
}

void AtomicClients::step() {
    std::erase_if(pending_, [this](const Pending& write) {
        if (!write.member->is_alive() || write.member->role_changes() != write.role_changes) return true;
        if (!write.member->runs() || !write.member->is_replicated(write.offset)) return false;
        acknowledge(write.slot, write.value);
        return true;
    });
    primaries_.clear();
    for (const auto& host : hosts_) {
        if (host && host->member().runs() && host->member().is_primary()) primaries_.push_back(host.get());
    }
    for (auto& [slot, known] : acknowledged_) check(slot, known);
}

bool AtomicClients::has_acknowledged(const AtomicMember& member, unsigned slot, Acknowledged& known) {
    if (known.value.empty() || (known.holder == &member && known.has_holder())) return true;
    if (!member.has_keys(slot) || !counter_starts_with(member.counters().at(slot), known.value)) return false;
    known.holder = &member;
    known.deletions = member.deletions();
    return true;
}

void AtomicClients::check(unsigned slot, Acknowledged& known) {
    const auto has_key = [&](const auto& one) {
        return has_acknowledged(static_cast<AtomicMember&>(*one), slot, known);
    };
    if (!known.has_holder() && std::ranges::none_of(world_.members(), has_key))
        return world_.fail(fmt::format("no node has the acknowledged increments of slot {}", slot));
    const bool has_voters = world_.plan().has_voters;
    const AtomicMember* server = nullptr;
    for (AtomicHost* const host : primaries_) {
        const AtomicMember& member = host->member();
        const auto fail = [&](const char* what) {
            if (!member.is_superseded()) world_.fail(fmt::format("{} {} (slot {})", member.number, what, slot));
        };
        const bool is_hidden = host->migrations().hidden().test(slot);
        const cluster::Node* const owner = host->member().node().nodes().owner(slot);
        // A primary whose successor has died keeps the shard's own keys, and may not know an owner for them.
        const bool has_other_owner = !member.self().is_replica && owner != nullptr && owner != &member.self();
        if (has_voters && has_other_owner && member.has_keys(slot) && !is_hidden && owner->shard != member.self().shard)
            fail("shows a key that it does not own");
        if (!host->serves(slot)) continue;
        if (!has_acknowledged(member, slot, known)) fail("serves a key without its acknowledged increments");
        if (is_hidden) fail("serves a hidden key");
        if (!has_voters || member.is_superseded()) continue;
        if (server != nullptr) fail("is one of two shards that serve a key");
        server = &member;
    }
}

AtomicHost* AtomicClients::server_of(unsigned slot) const {
    const auto found = std::ranges::find_if(hosts_, [slot](const auto& host) { return host && host->serves(slot); });
    return found != hosts_.end() ? found->get() : nullptr;
}

std::string AtomicClients::find_unsettled() const {
    for (const auto& host : hosts_) {
        AtomicMember& member = host->member();
        if (!member.ledger().records().empty())
            return fmt::format("{} has the record {}", member.number, member.ledger().records().begin()->second.text());
        if (!host->migrations().is_idle()) return fmt::format("{} has an active job", member.number);
        if (!member.node().handover().fenced().empty() || !host->migrations().hidden().empty())
            return fmt::format("{} fences or hides a slot", member.number);
        if (member.is_held()) return fmt::format("{} pauses writes", member.number);
    }
    for (const auto& [slot, value] : acknowledged_) {
        const AtomicHost* const server = server_of(slot);
        if (server == nullptr) return fmt::format("no node serves slot {}", slot);
        const AtomicMember& owner = server->member();
        if (!owner.has_keys(slot)) return fmt::format("{} lacks the key of slot {}", owner.number, slot);
        for (const auto& host : hosts_) {
            const AtomicMember& member = host->member();
            if (member.self().shard != owner.self().shard) {
                if (member.has_keys(slot)) return fmt::format("{} keeps a copy of slot {}", member.number, slot);
            } else if (member.counters() != owner.counters()) {
                return fmt::format("{} and {} have different data", member.number, owner.number);
            }
        }
    }
    return {};
}

void AtomicClients::acknowledge_all() {
    for (const auto& [slot, known] : acknowledged_) {
        const Counter& value = server_of(slot)->member().counters().at(slot);
        if (std::set(value.begin(), value.end()).size() != value.size())
            world_.fail(fmt::format("an increment of slot {} was applied twice", slot));
        acknowledge(slot, value);
    }
}

}  // namespace keel::sim
