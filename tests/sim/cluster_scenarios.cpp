// SPDX-License-Identifier: BSD-3-Clause
//
// One event at a time in a healthy cluster, with the time that it may take (cluster_world.h, g to k).
#include <fmt/core.h>

#include <algorithm>

#include "tests/sim/cluster_world.h"

namespace keel::sim {

namespace {

constexpr std::int64_t kSecond = 1'000'000;

}  // namespace

void ClusterWorld::run_single_faults(int rounds) {
    wait(2 * kSecond);
    for (int round = 0; round < rounds && error_.empty(); ++round) {
        const std::vector<int> leaders = primaries();
        ClusterMember& primary = member(leaders[random_.below(leaders.size())]);
        if (primary.self().replicas.empty()) continue;
        ClusterMember& replica = *find(primary.self().replicas[0]->id);
        switch (random_.below(8)) {
            case 0: lose_all_addresses(); break;
            case 1: forget_and_meet(replica); break;
            case 2: hand_over(primary, replica); break;
            case 3: move_and_die(primary); break;
            case 4: lose_minority(); break;
            default: lose_primary(primary); break;
        }
        if (!run_until([&] { return disagreement().empty(); }, 20 * kSecond) && error_.empty())
            fail("the cluster does not recover: " + disagreement());
        wait(up_to(5 * kSecond));
    }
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
    const std::uint64_t kind = random_.below(4);
    trace(fmt::format("primary {} {}", primary.number, kind == 0 ? "stands still" : "dies"));
    ++figures_.crashes;
    if (kind == 0)
        primary.pause(3600 * kSecond);
    else
        primary.crash();
    if (kind == 1) {  // and is back at once, without its data
        wait(up_to(kSecond));
        primary.forget_data();
        primary.start();
    }
    const std::int64_t timeout_us = settings.node_timeout_ms * 1000;
    ClusterMember* const taker = successor(slots, begun_us + timeout_us + 3 * kSecond / 2 - now_us_);
    if (taker == nullptr) return fail("no replica takes over in time");
    figures_.slowest_failover_us = std::max(figures_.slowest_failover_us, now_us_ - begun_us);
    constexpr std::size_t kOnTheWay = 40;
    if (taker->data_.log.size() + kOnTheWay < writes) return fail("the new primary lacks data");
    wait(up_to(5 * kSecond));
    if (kind == 0) primary.pause(0);
    if (kind == 2) primary.forget_data();
    if (!primary.is_alive()) primary.start();
}

// As many primaries die at once as the others can outvote.
void ClusterWorld::lose_minority() {
    const std::vector<int> leaders = primaries();
    cluster::SlotSet lost;
    std::vector<int> dead;
    for (const int number : leaders) {
        if (dead.size() + 1 > (leaders.size() - 1) / 2) break;
        if (member(number).self().replicas.empty()) continue;
        member(number).self().slots.each([&](unsigned slot) { lost.set(slot); });
        dead.push_back(number);
    }
    trace(fmt::format("{} of {} primaries die", dead.size(), leaders.size()));
    for (const int number : dead) member(number).crash();
    const auto is_served = [&] {
        cluster::SlotSet left = lost;
        for (const auto& one : members_) {
            if (one->runs() && one->is_primary() && one->node().is_up()) left = left.without(one->self().slots);
        }
        return left.empty();
    };
    if (!run_until(is_served, 5 * settings.node_timeout_ms * 1000))
        fail("slots of dead primaries stay without an owner");
    for (const int number : dead) member(number).start();
}

void ClusterWorld::lose_all_addresses() {
    if (!has_names_) return;
    change_addresses();
    if (!run_until([&] { return disagreement().empty(); }, 5 * settings.node_timeout_ms * 1000) && error_.empty())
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
    wait(static_cast<std::int64_t>(settings.blacklist_ttl_s) * kSecond + 10 * settings.node_timeout_ms * 1000);
    for (const auto& one : members_) {
        if (one.get() != &replica && one->node().nodes().find(id) != nullptr)
            return fail(fmt::format("{} still knows the forgotten node", one->number));
    }
    if (replica.node().nodes().size() != 1) return fail("the forgotten node still knows others");
    replica.forget_data();
    replica.node().reset(one_in(2));
    trace(fmt::format("{} meets {}", teller.number, replica.number));
    const auto knows_all = [&](const auto& one) { return one->node().nodes().size() == members_.size(); };
    const auto is_known = [&] { return std::all_of(members_.begin(), members_.end(), knows_all); };
    teller.node().meet({.ip = replica.ip, .port = 6379, .tls_port = 0, .bus_port = 16379});
    wait(up_to(kSecond / 10));
    for (const auto& wire : wires_) {
        if (wire->server.number == replica.number || wire->client.number == replica.number) wire->is_broken = one_in(3);
    }
    if (!run_until(is_known, 10 * kSecond)) return fail("the nodes do not meet");
    static_cast<void>(replica.node().replicate(primary.self().id));
}

void ClusterWorld::hand_over(ClusterMember& primary, ClusterMember& replica) {
    const std::int64_t begun_us = now_us_;
    const cluster::SlotSet slots = primary.self().slots;
    trace(fmt::format("{} is to take over from {}", replica.number, primary.number));
    if (!replica.node().fail_over(cluster::ThisNode::FailoverKind::coordinated)) return fail("the failover is refused");
    const auto has_them = [&] {
        return replica.is_primary() && replica.self().slots == slots && replica.node().is_up();
    };
    if (!run_until(has_them, kSecond)) return fail("the replica does not take over within a second");
    figures_.slowest_handover_us = std::max(figures_.slowest_handover_us, now_us_ - begun_us);
    if (replica.data_.log.size() < primary.data_.log.size()) fail("a write is lost in an agreed failover");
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
        if (moves_.back().step < kTargetOwns) wait(kSecond / 10);
    }
    moves_.clear();
    if (!run_until([&] { return to.node().is_backed_up(); }, kSecond)) return fail("no replica hears of the slot");
    const cluster::SlotSet slots = to.self().slots;
    to.crash();
    ClusterMember* const taker = successor(slots, settings.node_timeout_ms * 1000 + 2 * kSecond);
    if (taker == nullptr) return fail("no replica takes over with the slot that moved");
    to.start();
    if (!run_until([&] { return from.node().nodes().owner(slot) != &from.self(); }, 5 * kSecond))
        fail("the former owner keeps the slot");
}

}  // namespace keel::sim
