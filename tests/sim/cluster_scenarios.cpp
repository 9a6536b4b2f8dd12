// SPDX-License-Identifier: BSD-3-Clause
//
// One event at a time in a healthy cluster, with the time that it may take (cluster_world.h, g to k, and q).
#include <fmt/core.h>

#include <algorithm>

#include "tests/sim/cluster_availability.h"
#include "tests/sim/cluster_world.h"

namespace keel::sim {

void ClusterWorld::run_single_faults(int rounds) {
    wait(2 * kSecondUs);
    for (int round = 0; round < rounds && error_.empty(); ++round) {
        if (plan_.mass_failure) {
            lose_many_primaries();
            if (!await_agreement("a mass failure")) return;
            continue;
        }
        const std::vector<int> leaders = primaries();
        ClusterMember& primary = member(leaders[random_.below(leaders.size())]);
        if (primary.self().replicas.empty()) continue;
        ClusterMember& replica = *find(primary.self().replicas[0]->id);
        switch (random_.below(19)) {
            case 0: lose_all_addresses(); break;
            case 1: forget_and_meet(replica); break;
            case 2: hand_over(primary, replica); break;
            case 3: move_and_die(primary); break;
            case 4: lose_many_primaries(); break;
            case 5: remove_and_add(replica, primary); break;
            case 6: restart_rolling(); break;
            case 7: repoint(replica, primary); break;
            case 8: lose_two_primaries(primary); break;
            case 9: restart_shard(primary); break;
            case 10: shut_down(primary, replica); break;
            case 11:
            case 12:
            case 13: lose_primary(primary); break;
            default: AvailabilityScenario{*this}.run_fault(primary); break;
        }
        if (!await_agreement("a single fault")) return;
        wait(up_to(5 * kSecondUs));
        if (settings.allow_replica_migration && !await_agreement("a replica migration")) return;
    }
    if (!plan_.mass_failure && error_.empty() && one_in(2)) AvailabilityScenario{*this}.drain_shard();
}

void ClusterWorld::wait(std::int64_t us) {
    run_until([] { return false; }, us);
}

// The replica that serves all these slots now; null: none does in time.
ClusterMember* ClusterWorld::successor(const cluster::SlotSet& slots, std::int64_t most_us) {
    ClusterMember* taker = nullptr;
    run_until(
        [&] {
            for (const auto& one : members_) {
                if (one->runs() && one->is_primary() && one->self().slots == slots && one->node().is_up())
                    taker = one.get();
            }
            return taker != nullptr;
        },
        most_us);
    return taker;
}

void ClusterWorld::lose_primary(ClusterMember& primary) {
    const cluster::SlotSet slots = primary.self().slots;
    const std::size_t writes = primary.data_.log.size();
    const std::int64_t begun_us = now_us_;
    const std::uint64_t promotions = promotions_;
    const std::uint64_t kind = random_.below(4);
    trace(fmt::format("primary {} {}", primary.number, kind == 0 ? "stands still" : "dies"));
    ++figures_.crashes;
    if (kind == 0)
        primary.pause(3600 * kSecondUs);
    else
        primary.crash();
    if (kind == 1) {  // and is back at once, without its data
        wait(up_to(kSecondUs));
        primary.forget_data();
        primary.start();
    }
    const std::int64_t timeout_us = node_timeout_us() + (plan_.has_voters ? promotion_limit_us() : 0);
    const std::int64_t margin_us = kSecondUs + std::max(kSecondUs / 2, kind == 0 ? node_timeout_us() / 4 : 0);
    ClusterMember* const taker = successor(slots, begun_us + timeout_us + margin_us - now_us_);
    if (taker == nullptr) return fail("no replica takes over in time");
    figures_.slowest_failover_us = std::max(figures_.slowest_failover_us, now_us_ - begun_us);
    constexpr std::size_t kOnTheWay = 40;
    if (taker->data_.log.size() + kOnTheWay < writes) return fail("the new primary lacks data");
    wait(up_to(5 * kSecondUs));
    if (promotions_ != promotions + 1) return fail("more than one replica is promoted");
    if (kind == 0) primary.pause(0);
    if (kind == 2) primary.forget_data();
    if (!primary.is_alive()) primary.start();
}

void ClusterWorld::lose_many_primaries() {
    std::vector<int> all;
    for (const auto& one : members_) {
        if (one->self().is_voting_primary()) all.push_back(one->number);
    }
    cluster::SlotSet lost;
    std::vector<int> dead;
    for (const int number : all) {
        if (dead.size() == all.size() / 3 || member(number).self().replicas.empty()) continue;
        lost = lost.with(member(number).self().slots);
        dead.push_back(number);
    }
    trace(fmt::format("{} of {} primaries die", dead.size(), all.size()));
    const std::int64_t begun_us = now_us_;
    for (const int number : dead) member(number).crash();
    const auto is_served = [&] {
        cluster::SlotSet left = lost;
        for (const auto& one : members_) {
            if (one->is_alive() && one->is_primary() && one->node().is_up()) left = left.without(one->self().slots);
        }
        return left.empty();
    };
    const std::int64_t limit_us = (plan_.is_busy ? 8 : 4) * kSecondUs + (plan_.has_voters ? promotion_limit_us() : 0);
    if (!run_until(is_served, node_timeout_us() + limit_us)) fail("slots of dead primaries are not served in time");
    figures_.slowest_mass_failover_us = std::max(figures_.slowest_mass_failover_us, now_us_ - begun_us);
    for (const int number : dead) member(number).start();
}

void ClusterWorld::lose_all_addresses() {
    if (!has_names_) return;
    change_addresses();
    if (!run_until([&] { return disagreement().empty(); },
                   std::max(10 * kSecondUs, 5 * node_timeout_us()) + resync_us()) &&
        error_.empty())
        fail("the nodes do not find each other by name: " + disagreement());
}

// One node forgets it: that is enough, and it stays so. Then it joins again, while connections break.
void ClusterWorld::forget_and_meet(ClusterMember& replica) {
    const std::string id = replica.self().id;
    ClusterMember& primary = *find(replica.self().primary->id);
    ClusterMember& teller = member((replica.number + 1 + static_cast<int>(random_.below(members_.size() - 1))) %
                                   static_cast<int>(members_.size()));
    if (&teller == &replica || !teller.node().forget(id)) return;
    trace(fmt::format("{} forgets {}", teller.number, replica.number));
    wait(static_cast<std::int64_t>(settings.blacklist_ttl_s) * kSecondUs + 10 * settings.node_timeout_ms * 1000);
    for (const auto& one : members_) {
        if (one.get() != &replica && one->node().nodes().find(id) != nullptr)
            return fail(fmt::format("{} still knows the forgotten node", one->number));
    }
    if (replica.node().nodes().size() != 1) return fail("the forgotten node still knows others");
    reset_node(replica, one_in(2));
    trace(fmt::format("{} meets {}", teller.number, replica.number));
    const auto knows_all = [&](const auto& one) { return one->node().nodes().size() == members_.size(); };
    const auto is_known = [&] { return std::all_of(members_.begin(), members_.end(), knows_all); };
    teller.node().meet(replica.endpoint());
    wait(up_to(kSecondUs / 10));
    for (const auto& wire : wires_) {
        if ((wire->server.number == replica.number || wire->client.number == replica.number) && one_in(3))
            break_wire(*wire);
    }
    if (!run_until(is_known, 10 * kSecondUs)) return fail("the nodes do not meet");
    static_cast<void>(replica.node().replicate(primary.self().id));
}

void ClusterWorld::hand_over(ClusterMember& primary, ClusterMember& replica) {
    const std::int64_t begun_us = now_us_;
    const cluster::SlotSet slots = primary.self().slots;
    trace(fmt::format("{} is to take over from {}", replica.number, primary.number));
    const std::int64_t lag_us = one_in(2) ? up_to(2 * kSecondUs) : 0;
    replica.delay_replication(lag_us);
    if (!replica.node().fail_over(cluster::ThisNode::FailoverKind::coordinated)) return fail("the failover is refused");
    const auto has_them = [&] {
        return replica.is_primary() && replica.self().slots == slots && replica.node().is_up();
    };
    if (lag_us > kSecondUs) {
        wait(kSecondUs / 2);
        for (const auto& wire : wires_) {
            if (wire->client.number == primary.number && wire->server.number == replica.number) break_wire(*wire);
        }
    }
    if (!run_until(has_them, lag_us + kSecondUs + (plan_.has_voters ? promotion_limit_us() : 0)))
        return fail("the manual failover takes too long");
    if (lag_us == 0) figures_.slowest_handover_us = std::max(figures_.slowest_handover_us, now_us_ - begun_us);
    if (!primary.data_.is_beginning_of(replica.data_)) fail("a write is lost in a manual failover");
}

// A slot moves to another primary, which dies when a replica of it knows.
void ClusterWorld::move_and_die(ClusterMember& from) {
    const std::vector<int> leaders = primaries();
    ClusterMember& to = member(leaders[random_.below(leaders.size())]);
    if (&to == &from || to.self().replicas.empty()) return;
    unsigned slot = 0;
    while (!from.self().slots.test(slot)) ++slot;
    trace(fmt::format("slot {} is moved from {} to {}, which dies", slot, from.number, to.number));
    moves_.push_back({.slot = slot, .from = from.number, .to = to.number, .next_us = now_us_});
    constexpr int kTargetOwns = 4;
    while (moves_.back().step < kTargetOwns && moves_.back().next_us != 0) {
        now_us_ = std::max(now_us_, moves_.back().next_us);
        go_on(moves_.back());
        if (moves_.back().step < kTargetOwns) wait(kSecondUs / 10);
    }
    moves_.clear();
    if (!run_until([&] { return to.node().is_backed_up(); }, kSecondUs / 2 + node_timeout_us() / 4))
        return fail("no replica received the slot assignment");
    const cluster::SlotSet slots = to.self().slots;
    to.crash();
    ClusterMember* const taker = successor(slots, node_timeout_us() + 2 * kSecondUs + promotion_limit_us());
    if (taker == nullptr) return fail("no replica takes over with the slot that moved");
    to.start();
    if (!run_until([&] { return from.node().nodes().owner(slot) != &from.self(); }, 5 * kSecondUs))
        fail("the former owner keeps the slot");
}

}  // namespace keel::sim
