// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_migration.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "protocol/base/log.h"

namespace keel::sim {

std::vector<ClusterMember*> MigrationScenario::members_of(ClusterWorld& world) {
    std::vector<ClusterMember*> members;
    members.reserve(world.members_.size());
    for (const auto& one : world.members_) members.push_back(one.get());
    return members;
}

MigrationScenario::MigrationScenario(ClusterWorld& world)
    : world_(world), members_(members_of(world)), keys_(world, members_), applied_(members_.size()) {}

ClusterMember* MigrationScenario::owner_of(unsigned slot) const {
    const auto found = std::find_if(members_.begin(), members_.end(), [slot](const ClusterMember* one) {
        return one->is_alive() && one->self().slots.test(slot);
    });
    return found == members_.end() ? nullptr : *found;
}

// A partitioned primary completes an import, and is replaced by a replica that does not know of it. As in Redis, it stays the
// primary of the imported slot. One of the two must then take a new shard id.
bool MigrationScenario::has_split_shard() const {
    std::set<std::string> shards;
    return std::any_of(members_.begin(), members_.end(), [&shards](const ClusterMember* one) {
        return one->is_alive() && one->self().is_voting_primary() && !shards.insert(one->self().shard).second;
    });
}

void MigrationScenario::run(int rounds) {
    if (world_.error().empty()) set_up();
    if (world_.error().empty() && world_.plan().queries) start_queries();
    for (int i = 0; i < rounds && world_.error().empty(); ++i) run_round();
    if (keys_.committed_writes() == 0) world_.fail("no client write was committed");
    if (queries_) queries_->check_success_rate();
}

void MigrationScenario::start_queries() {
    const auto keys_in = [this](const ClusterMember& one, unsigned slot) { return keys_.keys_in(one, slot); };
    const auto unavailable = [](const ClusterMember&) { return cluster::SlotSet{}; };
    queries_ = std::make_unique<ClusterQueries>(world_, ClusterQueries::Dataset{slots_, keys_in, unavailable});
    keys_.on_remove = [this](const ClusterMember& one, unsigned slot) { queries_->note_departure(one, slot); };
    run_round(/*is_orderly=*/true);
    queries_->allow_faults();
}

void MigrationScenario::set_up() {
    constexpr unsigned kSlotsPerShard = 2;
    constexpr int kKeysPerSlot = 3;
    const std::vector<int> primaries = world_.primaries();
    for (const int number : primaries) {
        ClusterMember& primary = world_.member(number);
        unsigned taken = 0;
        primary.self().slots.each([&](unsigned slot) {
            if (taken++ >= kSlotsPerShard) return;
            slots_.push_back(slot);
            for (int i = 0; i < kKeysPerSlot; ++i) keys_.create(primary, slot);
        });
    }
    if (world_.one_in(2)) shrink(world_.member(primaries.back()), world_.member(primaries.front()));
    clients_write_ = true;
    settle(false);
}

void MigrationScenario::shrink(ClusterMember& small, ClusterMember& large) {
    cluster::SlotSet given = small.self().slots;
    for (const unsigned slot : slots_) given.clear(slot);
    given.each([&](unsigned slot) {
        for (const MigrationKeys::Key key : keys_.keys_in(small, slot)) keys_.remove(small, slot, key);
    });
    small.node().release_slots(given);
    large.node().release_slots(given);
    large.node().add_slots(given);
    static_cast<void>(large.node().bump_epoch());
}

// ---- A round

void MigrationScenario::run_round(bool is_orderly) {
    const bool has_faults = !is_orderly && !world_.one_in(4);
    start_tools(is_orderly);
    const auto is_done = [this] {
        return std::all_of(tools_.begin(), tools_.end(), [](const ReshardTool& tool) { return tool.is_done(); });
    };
    // Faults go on for a while after the last command, which may not have spread yet.
    constexpr int kMaxSteps = 1000;
    int extra_steps = has_faults ? static_cast<int>(world_.up_to(400)) : 0;
    for (int i = 0; i < kMaxSteps && world_.error().empty() && (!is_done() || extra_steps-- > 0); ++i) {
        if (has_faults) inject_fault();
        step();
        if (queries_ && i < kMaxSteps / 4) move_slots_again();
    }
    world_.end_faults();
    for (int i = 0; i < 2 * kMaxSteps && world_.error().empty() && !is_done(); ++i) step();
    if (!is_done()) return world_.fail("a key stays locked");
    if (!settle(has_faults)) return;
    check_ownership(has_faults);
    tools_.clear();
    if (!world_.error().empty()) return;
    for (const unsigned slot : slots_) repair(slot);
    // MIGRATE keeps a key locked until its deletion is committed, and so are all earlier writes of the source.
    clients_write_ = false;
    for (int i = 0; i < kMaxSteps && world_.error().empty() && keys_.has_uncommitted_writes(); ++i) step();
    clients_write_ = true;
    if (settle(false)) keys_.check_owners();
}

void MigrationScenario::start_tools(bool is_orderly) {
    std::vector<ClusterMember*> primaries;
    std::copy_if(members_.begin(), members_.end(), std::back_inserter(primaries),
                 [](const ClusterMember* one) { return !one->self().is_replica; });
    ClusterMember* last_source = nullptr;
    ClusterMember* last_target = nullptr;
    for (const unsigned slot : slots_) {
        ClusterMember* const source = owner_of(slot);
        const bool crosses = source == last_target && !world_.one_in(4);
        ClusterMember* const target = crosses ? last_source : primaries[world_.random().below(primaries.size())];
        if (source == nullptr || source == target || (!crosses && world_.one_in(2))) continue;
        constexpr std::uint64_t kPlans = 5;
        const auto plan = is_orderly || world_.one_in(2)
                              ? ReshardTool::Plan::finish
                              : static_cast<ReshardTool::Plan>(world_.random().below(kPlans));
        tools_.emplace_back(world_, keys_, replicated_, slot, *source, *target, plan);
        last_source = source;
        last_target = target;
    }
}

void MigrationScenario::move_slots_again() {
    const auto finished = std::ranges::find_if(tools_, &ReshardTool::has_finished);
    if (finished == tools_.end()) return;
    ClusterMember& source = finished->target();
    ClusterMember& target = world_.one_in(2) ? finished->source() : world_.member(world_.pick());
    if (&source == &target || !source.runs() || !target.runs() || target.self().is_replica) return;
    // As redis-cli, the operator waits until the nodes agree on the owner.
    for (ClusterMember* const one : members_) {
        const cluster::Node* const owner = one->is_alive() ? one->node().nodes().owner(finished->slot()) : nullptr;
        if (owner == nullptr || owner->id != source.id()) return;
    }
    ++world_.figures_.moves;
    tools_.emplace_back(world_, keys_, replicated_, finished->slot(), source, target, ReshardTool::Plan::finish);
    tools_.erase(finished);
}

void MigrationScenario::step() {
    world_.step();
    for (ClusterMember* const one : members_) {
        if (one->runs()) apply_replicated(*one);
    }
    keys_.step(clients_write_);
    for (ReshardTool& tool : tools_) tool.step();
    if (queries_) queries_->step();
}

void MigrationScenario::apply_replicated(ClusterMember& replica) {
    Applied& applied = applied_[static_cast<std::size_t>(replica.number)];
    const std::vector<ShardData::Write>& log = replica.data_.log;
    // A full sync with another shard carries no commands.
    if (std::exchange(applied.shard, replica.self().shard) != replica.self().shard) applied.id = world_.new_write();
    if (log.empty() || log.back().id <= applied.id) return;
    const std::uint64_t after = std::exchange(applied.id, log.back().id);
    if (!replica.self().is_replica) return;
    log_role(static_cast<char>('0' + replica.number));
    const auto is_old = [after](const ShardData::Write& write) { return write.id <= after; };
    for (auto at = std::partition_point(log.begin(), log.end(), is_old); at != log.end(); ++at) {
        const auto found = replicated_.find(at->id);
        if (found != replicated_.end() && replica.node().migration().check(found->second))
            replica.node().set_slot(found->second);
    }
}

// Random faults rarely hit the moment between two steps of a migration.
void MigrationScenario::interrupt(const ReshardTool& tool) {
    ClusterMember& one = world_.one_in(2) ? tool.source() : tool.target();
    if (!one.is_alive()) return;
    if (world_.one_in(2)) {
        world_.trace(fmt::format("{} crashes during a migration", one.number));
        ++world_.figures_.crashes;
        return one.crash();
    }
    world_.trace(fmt::format("{} is isolated during a migration", one.number));
    const auto number = static_cast<std::size_t>(one.number);
    for (std::size_t other = 0; other < members_.size(); ++other)
        world_.blocked_[number][other] = world_.blocked_[other][number] = other != number;
}

void MigrationScenario::inject_fault() {
    world_.disturb_network();
    for (ReshardTool& tool : tools_) {
        if (queries_ && world_.one_in(60)) tool.fail_migrate();
        if (!tool.is_done() && world_.one_in(300)) interrupt(tool);
    }
    ClusterMember& one = world_.member(world_.pick());
    log_role(static_cast<char>('0' + one.number));
    if (!one.is_alive()) {
        if (!world_.one_in(60)) return;
        world_.trace(fmt::format("{} restarts", one.number));
        one.start();
    } else if (world_.one_in(200)) {
        world_.trace(fmt::format("{} crashes", one.number));
        ++world_.figures_.crashes;
        one.crash();
    } else if (world_.one_in(400)) {
        world_.trace(fmt::format("{} stalls", one.number));
        one.pause(world_.up_to(2 * world_.node_timeout_us()));
    } else if (one.self().is_replica && world_.one_in(60)) {
        world_.trace(fmt::format("{} lags", one.number));
        one.delay_replication(world_.up_to(world_.node_timeout_us()));
    } else if (one.runs() && one.self().is_replica && world_.one_in(100)) {
        world_.trace(fmt::format("{} runs CLUSTER FAILOVER", one.number));
        static_cast<void>(one.node().fail_over(cluster::ThisNode::FailoverKind::coordinated));
    }
}

// The nodes must agree for a whole second, so that no election or pause is still under way.
bool MigrationScenario::settle(bool may_assign) {
    constexpr std::int64_t kStableUs = 1'000'000;
    constexpr int kStepsBetweenChecks = 10;
    const std::int64_t until_us = world_.now_us() + 40 * kSecondUs + world_.recovery_us();
    const std::int64_t assign_us = world_.now_us() + world_.recovery_us();
    std::int64_t agreed_us = world_.now_us();
    while (world_.error().empty()) {
        for (int i = 0; i < kStepsBetweenChecks && world_.error().empty(); ++i) step();
        std::string reason = world_.disagreement();
        if (std::any_of(members_.begin(), members_.end(), [](const ClusterMember* one) { return one->is_held(); }))
            reason = "writes are paused";
        if (has_split_shard()) reason = "two primaries with slots have one shard id";
        for (const unsigned slot : slots_) {
            if (owner_of(slot) != nullptr) continue;
            reason = fmt::format("no node claims slot {}", slot);
            if (may_assign && world_.now_us() > assign_us) assign_to_holder(slot);
        }
        if (!reason.empty()) agreed_us = world_.now_us();
        if (world_.now_us() - agreed_us >= kStableUs) return world_.error().empty();
        if (world_.now_us() > until_us) world_.fail("the nodes do not agree: " + reason);
    }
    return false;
}

// As `redis-cli --cluster fix`: the primary with the most keys gets the slot.
void MigrationScenario::assign_to_holder(unsigned slot) {
    cluster::SlotSet slots;
    slots.set(slot);
    ClusterMember* holder = nullptr;
    for (ClusterMember* const one : members_) {
        one->node().release_slots(slots);
        if (one->self().is_replica) continue;
        if (holder == nullptr || keys_.keys_in(*one, slot).size() > keys_.keys_in(*holder, slot).size()) holder = one;
    }
    if (holder == nullptr) return;
    world_.trace(fmt::format("the operator assigns slot {} to {}", slot, holder->number));
    ++world_.figures_.orders;
    holder->node().add_slots(slots);
    static_cast<void>(holder->node().bump_epoch());
}

void MigrationScenario::check_ownership(bool had_faults) {
    for (const ReshardTool& tool : tools_) {
        const ClusterMember* const owner = owner_of(tool.slot());
        if (owner == nullptr) return world_.fail(fmt::format("no node claims slot {}", tool.slot()));
        if (!tool.has_finished()) continue;
        ++world_.figures_.moves;
        if (!had_faults && owner->self().shard != tool.target_shard())
            return world_.fail(fmt::format("slot {} was migrated, but belongs to {}", tool.slot(), owner->number));
    }
}

// As `redis-cli --cluster fix` without --cluster-replace: the owner's copy of a key wins.
void MigrationScenario::repair(unsigned slot) {
    ClusterMember* const owner = owner_of(slot);
    if (owner == nullptr) return world_.fail(fmt::format("no node claims slot {}", slot));
    // Both halves of a split shard have the keys that it was importing. The valid copy is the one that the owner redirects to.
    const cluster::Node* const target = owner->node().nodes().leaves_to(slot);
    const auto rank = [target](const ClusterMember* one) {
        return std::pair{target != nullptr && target->id == one->self().id, one->self().epoch};
    };
    std::vector<ClusterMember*> holders = members_;
    std::stable_sort(holders.begin(), holders.end(), [&rank](auto* a, auto* b) { return rank(a) > rank(b); });
    for (ClusterMember* const one : holders) {
        log_role(static_cast<char>('0' + one->number));
        one->node().set_slot({.action = cluster::SetSlot::Action::stable, .slot = slot, .node = {}});
        if (one == owner || one->self().is_replica) continue;
        const std::vector<MigrationKeys::Key> present = keys_.keys_in(*owner, slot);
        for (const MigrationKeys::Key key : keys_.keys_in(*one, slot)) {
            if (std::find(present.begin(), present.end(), key) == present.end()) {
                world_.trace(fmt::format("the operator moves key {} from {} to {}", key, one->number, owner->number));
                keys_.copy(*one, *owner, slot, key);
            }
            keys_.remove(*one, slot, key);
        }
    }
}

}  // namespace keel::sim
