// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_availability.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace keel::sim {

constexpr std::int64_t kRejoinUs = 5 * kSecondUs;

// ---- Faults

void AvailabilityScenario::run_fault(ClusterMember& primary) {
    if (!record_data()) return;
    switch (world_.random().below(world_.plan().has_voters ? 6 : 4)) {
        case 0: fail_disk(primary); break;
        case 1:
            isolated_ = &primary;
            world_.cut_one_way(primary);
            expect_service("a one-way partition", world_.node_timeout_us() * 5 / 2);
            break;
        case 2: lose_power(primary); break;
        case 3: crash_during_failover(primary); break;
        case 4: cut_from_replicas(primary); break;
        default: kill_most_primaries(); break;
    }
    world_.end_faults();
}

void AvailabilityScenario::fail_disk(ClusterMember& primary) {
    world_.trace(fmt::format("the disk of {} fails", primary.number));
    (world_.one_in(2) ? primary.is_disk_full : primary.is_disk_hung) = true;
    if (!world_.plan().has_voters)  // as in Redis, the primary keeps its role
        std::erase_if(shards_, [&](const Replicated& shard) { return shard.slots == primary.self().slots; });
    expect_service("a disk fault", 0);
}

void AvailabilityScenario::cut_from_replicas(ClusterMember& primary) {
    world_.trace(fmt::format("{} is cut from its replicas", primary.number));
    isolated_ = &primary;
    const std::size_t own = ClusterWorld::index(primary.number);
    for (const cluster::Node* const replica : primary.self().replicas) {
        const std::size_t other = ClusterWorld::index(world_.find(replica->id)->number);
        world_.blocked_[own][other] = world_.blocked_[other][own] = 1;
    }
    expect_service("a partition within a shard", world_.node_timeout_us());
}

void AvailabilityScenario::kill_most_primaries() {
    std::vector<int> victims = world_.primaries();
    if (world_.one_in(2)) victims.erase(victims.begin() + world_.up_to(std::ssize(victims)));
    world_.trace(fmt::format("{} primaries die", victims.size()));
    for (const int number : victims) world_.member(number).crash();
    const std::int64_t promotion_us = world_.promotion_limit_us();
    expect_service(
        "the loss of most primaries",
        world_.node_timeout_us() + kRejoinUs + std::ssize(victims) * (promotion_us + 2 * kSecondUs) - promotion_us);
}

void AvailabilityScenario::lose_power(const ClusterMember& primary) {
    const bool stays_down = world_.plan().has_voters && !world_.one_in(3);
    world_.lose_power();
    world_.wait(world_.up_to(kSecondUs));
    for (const auto& one : world_.members()) {
        if (!stays_down || one.get() != &primary) one->start();
    }
    expect_service("a power loss",
                   6 * kSecondUs + (stays_down ? world_.node_timeout_us() : -world_.promotion_limit_us()));
}

void AvailabilityScenario::crash_during_failover(ClusterMember& primary) {
    ClusterMember& replica = *world_.find(primary.self().replicas[0]->id);
    if (!replica.node().fail_over(cluster::FailoverKind::coordinated)) return world_.fail("the failover is refused");
    world_.wait(world_.up_to(kSecondUs / 2));
    ClusterMember& victim = world_.one_in(2) ? primary : replica;
    world_.trace(fmt::format("{} dies in a failover from {} to {}", victim.number, primary.number, replica.number));
    victim.crash();
    const std::int64_t pause_us = 2 * world_.settings.manual_failover_timeout_ms * 1000;
    expect_service("a crash in a failover", std::max(pause_us, world_.node_timeout_us()) + world_.promotion_limit_us());
}

// The source ends with the higher offset.
void AvailabilityScenario::move_all_slots(ClusterMember& source, ClusterMember& target) {
    world_.trace(fmt::format("all slots of {} move to {}", source.number, target.number));
    for (unsigned slot = 0; slot < kSlotCount; ++slot) world_.move_keys(source, target, slot);
    while (source.data_.log.size() < 2 * target.data_.log.size()) {
        const std::uint64_t key = world_.new_write();
        source.change({key, 0, 0});
        source.change({world_.new_write(), 0, key});
    }
    const cluster::SlotSet slots = source.self().slots;
    source.node().release_slots(slots);
    target.node().release_slots(slots);
    target.node().add_slots(slots);
    static_cast<void>(target.node().bump_epoch());
}

void AvailabilityScenario::drain_shard() {
    const std::vector<int> primaries = world_.primaries();
    ClusterMember& source = world_.member(primaries[0]);
    ClusterMember& target = world_.member(primaries[1]);
    if (target.self().replicas.empty() || !record_data()) return;
    move_all_slots(source, target);
    if (!world_.await_agreement("draining a shard") || !record_data()) return;
    if (!source.node().replicate(target.id())) return world_.fail("a drained primary cannot become a replica");
    world_.wait(world_.up_to(world_.resync_us() + kSecondUs / 2));
    world_.trace(fmt::format("{} dies", target.number));
    target.crash();
    if (primaries.size() <= 3 && !world_.plan().has_voters) {  // the election needs its vote
        target.forget_data();
        target.start();
    }
    expect_service("the loss of a drain's target", world_.node_timeout_us() + (primaries.size() <= 3 ? kRejoinUs : 0));
    world_.end_faults();
}

// ---- Checks

bool AvailabilityScenario::record_data() {
    shards_.clear();
    for (const int number : world_.primaries()) {
        const ClusterMember& primary = world_.member(number);
        std::size_t size = primary.data_.log.size();
        for (const cluster::Node* const replica : primary.self().replicas)
            size = std::min(size, world_.find(replica->id)->data_.log.size());
        if (size == 0 || primary.self().replicas.size() < world_.plan().voter_majority()) return false;
        shards_.push_back({primary.self().slots, size - 1, primary.data_.log[size - 1].id});
    }
    return true;
}

bool AvailabilityScenario::accepts_writes(ClusterMember& one) const {
    if (!one.runs() || !one.is_primary() || !one.node().is_up()) return false;
    if (one.is_held() || one.has_disk_fault() || &one == isolated_) return false;
    const auto acknowledges = [&](const auto& other) {
        return other->runs() && other->self().primary != nullptr && other->self().primary->id == one.id() &&
               other->data().is_link_up && !other->has_disk_fault();
    };
    return !world_.plan().has_voters ||
           std::cmp_greater_equal(1 + std::ranges::count_if(world_.members(), acknowledges),
                                  world_.plan().voter_majority());
}

ClusterMember* AvailabilityScenario::server_of(const Replicated& shard) const {
    const auto found = std::ranges::find_if(
        world_.members(), [&](const auto& one) { return accepts_writes(*one) && one->self().slots == shard.slots; });
    return found != world_.members().end() ? found->get() : nullptr;
}

void AvailabilityScenario::expect_service(const char* fault, std::int64_t us) {
    constexpr std::int64_t kStableUs = 3 * kSecondUs;
    const std::int64_t limit_us =
        us + 4 * kSecondUs + world_.promotion_limit_us() + (world_.plan().has_voters ? world_.resync_us() : 0);
    std::int64_t unserved_us = world_.now_us();
    const auto is_stable = [&] {
        if (std::ranges::any_of(shards_, [this](const Replicated& shard) { return server_of(shard) == nullptr; }))
            unserved_us = world_.now_us();
        return world_.now_us() - unserved_us >= kStableUs;
    };
    if (!world_.run_until(is_stable, limit_us + kStableUs))
        return world_.fail(fmt::format("a shard accepts no writes {} ms after {}", limit_us / 1000, fault));
    for (const Replicated& shard : shards_) {
        const ClusterMember& server = *server_of(shard);
        if (server.data_.log.size() <= shard.index || server.data_.log[shard.index].id != shard.id)
            return world_.fail(fmt::format("{} serves without the data of its shard after {}", server.number, fault));
    }
}

}  // namespace keel::sim
