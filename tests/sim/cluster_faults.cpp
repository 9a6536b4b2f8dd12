// SPDX-License-Identifier: BSD-3-Clause
//
// What happens to a simulated cluster: faults, operators, and the end of both.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/log.h"
#include "tests/sim/cluster_world.h"

namespace keel::sim {

namespace {

constexpr std::int64_t kHourUs = 3600 * kSecondUs;

}  // namespace

ClusterMember* ClusterWorld::find(const std::string& id) {
    const auto found = std::find_if(members_.begin(), members_.end(),
                                    [&](const auto& one) { return one->is_alive() && one->self().id == id; });
    return found == members_.end() ? nullptr : found->get();
}

std::vector<int> ClusterWorld::primaries() {
    std::vector<int> out;
    for (const auto& one : members_) {
        if (one->runs() && one->self().is_voting_primary()) out.push_back(one->number);
    }
    return out;
}

std::vector<int> ClusterWorld::replicas() {
    std::vector<int> out;
    for (const auto& one : members_) {
        if (one->runs() && one->self().is_replica) out.push_back(one->number);
    }
    return out;
}

// As tools do it: slots and epochs first, then the nodes meet, then replicas are told what to follow.
void ClusterWorld::form() {
    const int count = plan_.nodes;
    constexpr int kMin = 3;
    const int leaders = std::max(kMin, (count + plan_.replicas) / (plan_.replicas + 1));
    const unsigned share = kSlotCount / static_cast<unsigned>(leaders);
    for (int i = 0; i < count; ++i) {
        member(i).start();
        if (!member(i).node().set_epoch(i + 1)) fail("no epoch");
        if (i >= leaders) continue;
        const unsigned first = static_cast<unsigned>(i) * share;
        const unsigned end = i == leaders - 1 ? kSlotCount : first + share;
        cluster::SlotSet slots;
        slots.set_range(first, end - 1);
        member(i).node().add_slots(slots);
    }
    for (int i = 1; i < count; ++i) member(0).node().meet(member(i).endpoint());
    const auto all_known = [&] {
        return std::all_of(members_.begin(), members_.end(), [&](const auto& one) {
            return one->node().nodes().size() == members_.size() &&
                   std::none_of(one->node().nodes().all().begin(), one->node().nodes().all().end(),
                                [](const auto& node) { return node.second->in_handshake; });
        });
    };
    if (!run_until(all_known, recovery_us())) return fail("the nodes do not find each other");
    for (int i = leaders; i < count; ++i) {
        if (const auto done = member(i).node().replicate(member(i % leaders).self().id); !done)
            return fail(fmt::format("{} can't follow: {}", i, done.error().text()));
    }
    if (!run_until([&] { return disagreement().empty(); }, recovery_us()))
        fail("the cluster does not form: " + disagreement());
}

// ---- Faults

void ClusterWorld::disturb() {
    for (const int number : std::exchange(dying_, {})) {
        if (!member(number).is_alive()) continue;
        trace(fmt::format("{} dies after its vote", number));
        member(number).crash();
        member(number).start();
    }
    while (!planned_crashes_.empty() && planned_crashes_.begin()->first <= now_us_) {
        ClusterMember& one = member(planned_crashes_.extract(planned_crashes_.begin()).mapped());
        trace(fmt::format("{} dies during an action of the operator", one.number));
        ++figures_.crashes;
        one.crash();
    }
    if (one_in(12000)) lose_power();
    if (one_in(4000)) cut_one_way(member(pick()));
    disturb_network();
    disturb_process(member(pick()));
    if (has_names_ && one_in(8000)) change_addresses();
    if (one_in(6000)) {
        trace("many primaries die");
        for (const int number : primaries()) {
            if (one_in(2)) member(number).crash();
        }
    }
}

void ClusterWorld::lose_power() {
    trace("all nodes lose power");
    for (const auto& one : members_) one->crash();
}

void ClusterWorld::crash_soon(int number) { planned_crashes_.emplace(now_us_ + up_to(kSecondUs / 4), number); }

void ClusterWorld::cut_one_way(const ClusterMember& one) {
    const bool is_outbound = one_in(2);
    trace(fmt::format("{} cannot {}", one.number, is_outbound ? "send" : "receive"));
    const std::size_t own = index(one.number);
    for (std::size_t other = 0; other < members_.size(); ++other) {
        if (other != own) (is_outbound ? blocked_[own][other] : blocked_[other][own]) = 1;
    }
}

void ClusterWorld::disturb_network() {
    if (!wires_.empty() && one_in(200)) break_wire(*wires_[random_.below(wires_.size())]);
    if (one_in(2000)) {
        trace("the network is parted");
        std::vector<bool> side(members_.size());
        for (std::size_t i = 0; i < side.size(); ++i) side[i] = one_in(2);
        for (std::size_t i = 0; i < side.size(); ++i) {
            for (std::size_t j = 0; j < side.size(); ++j) blocked_[i][j] = side[i] != side[j];
        }
    }
    if (one_in(1500)) {
        const int from = pick();
        const int to = pick();
        trace(fmt::format("nothing from {} reaches {}", from, to));
        if (from != to) blocked_[index(from)][index(to)] = true;
    }
    if (one_in(500)) {
        for (auto& row : blocked_) std::fill(row.begin(), row.end(), false);
    }
}

void ClusterWorld::disturb_process(ClusterMember& one) {
    if (one_in(2000)) {
        one.wall_skew_us = one.wall_skew_us == 0 ? (one_in(2) ? kHourUs : -kHourUs) : 0;
        trace(fmt::format("the wall clock of {} jumps", one.number));
    }
    if (one_in(1000)) one.delay_replication(up_to(2 * node_timeout_us()));
    if (one.is_disk_full ? one_in(100) : one_in(2000)) one.is_disk_full = !one.is_disk_full;
    if (one.is_disk_hung ? one_in(100) : one_in(4000)) one.is_disk_hung = !one.is_disk_hung;
    if (!one.is_alive()) {
        if (one_in(30)) restart(one);
    } else if (one_in(1000)) {
        trace(fmt::format("{} dies", one.number));
        ++figures_.crashes;
        one.crash();
    } else if (one_in(1000)) {
        const std::int64_t most_us = 4 * settings.node_timeout_ms * 1000;
        trace(fmt::format("{} stands still", one.number));
        one.pause(up_to(most_us));
    }
}

void ClusterWorld::restart(ClusterMember& one) {
    const std::uint64_t kind = random_.below(20);
    if (kind < 4) one.forget_data();
    if ((kind == 9 || kind == 10) && !one.older_volumes.empty()) {
        trace(fmt::format("{} gets an older {}", one.number, kind == 9 ? "volume" : "nodes.conf"));
        one.restore_volume(one.older_volumes[random_.below(one.older_volumes.size())], kind == 9);
        has_lost_votes_ = true;
    }
    if (kind == 11) {
        trace(fmt::format("{} gets an empty volume", one.number));
        one.erase_volume();
        has_lost_votes_ = true;
    }
    if (one_in(3)) change_address(one);
    trace(fmt::format("{} starts at {}{}", one.number, one.ip, kind < 4 ? " without data" : ""));
    one.start();
}

// All are restarted elsewhere, or in each other's places.
void ClusterWorld::change_addresses() {
    trace("all addresses change");
    const bool swaps = one_in(2);
    const std::string first = members_[0]->ip;
    for (std::size_t i = 0; i < members_.size(); ++i) {
        members_[i]->crash();
        if (!swaps)
            members_[i]->ip = new_address();
        else
            members_[i]->ip = i + 1 < members_.size() ? members_[i + 1]->ip : first;
    }
    for (const auto& one : members_) one->start();
}

// ---- Operators

void ClusterWorld::operate() {
    for (SlotMove& move : moves_) {
        if (move.next_us == 0 || now_us_ < move.next_us) continue;
        go_on(move);
        if (one_in(20)) crash_soon(one_in(2) ? move.from : move.to);
    }
    if (!one_in(400)) return;
    ClusterMember& one = member(pick());
    ClusterMember& other = member(pick());
    if (!one.runs() || &one == &other) return;
    ++figures_.orders;
    if (one_in(6)) {
        const ClusterMember* const primary = find(one.node().nodes().leader().id);
        crash_soon(one_in(2) ? one.number : primary != nullptr && one_in(2) ? primary->number : other.number);
    }
    log_role(static_cast<char>('0' + one.number));
    switch (random_.below(11)) {
        case 8:
        case 9:
        case 10: change_membership(one, other); break;
        case 0: one.node().meet(other.endpoint()); break;
        case 1:
            if (other.is_alive() && one.self().is_replica && one.node().replicate(other.self().id))
                trace(fmt::format("{} is told to follow {}", one.number, other.number));
            break;
        case 2: {
            const std::vector<int> leaders = primaries();
            if (leaders.size() < 2) return;
            const auto slot = static_cast<unsigned>(random_.below(kSlotCount));
            const cluster::Node* const owner = one.node().nodes().owner(slot);
            ClusterMember* const from = owner == nullptr ? nullptr : find(owner->id);
            const int to = leaders[random_.below(leaders.size())];
            if (from == nullptr || from->number == to || !from->runs()) return;
            trace(fmt::format("slot {} is moved from {} to {}", slot, from->number, to));
            moves_.push_back({.slot = slot, .from = from->number, .to = to, .next_us = now_us_});
            break;
        }
        case 3:
            if (one.node().bump_epoch()) own_epochs_.insert(one.self().epoch);
            break;
        default: order_failover(one); break;
    }
}

void ClusterWorld::order_failover(ClusterMember& one) {
    using Kind = cluster::ThisNode::FailoverKind;
    if (!one.self().is_replica) return;
    const std::uint64_t chance = random_.below(10);
    const Kind kind = chance == 0 ? Kind::takeover : chance < 4 ? Kind::forced : Kind::coordinated;
    trace(fmt::format("{} is told to take over, kind {}", one.number, static_cast<int>(kind)));
    if (kind != Kind::coordinated) one.allow_any_data(settings.manual_failover_timeout_ms * 1000 + kSecondUs);
    static_cast<void>(one.node().fail_over(kind));
}

// The next command of the tool, which ends at the first that is refused, or at a node that does not answer.
void ClusterWorld::go_on(SlotMove& move) {
    using Order = cluster::SetSlot;
    move.next_us = 0;
    ClusterMember& from = member(move.from);
    ClusterMember& to = member(move.to);
    const auto tell = [&](ClusterMember& one, Order::Action what, const ClusterMember& node) {
        if (!one.runs() || !node.is_alive()) return false;
        const Order order{.action = what, .slot = move.slot, .node = member(node.number).self().id};
        if (const auto checked = one.node().migration().check(order); !checked) {
            trace(fmt::format("{} refuses step {}: {}", one.number, move.step, checked.error().text()));
            return false;
        }
        one.node().set_slot(order);
        return true;
    };
    bool is_done = false;
    switch (move.step++) {
        case 0: is_done = tell(to, Order::Action::importing, from); break;
        case 1: is_done = tell(from, Order::Action::migrating, to); break;
        case 2:
            is_done = from.runs() && to.runs() && from.is_primary() && to.is_primary();
            if (is_done) move_keys(from, to, move.slot);
            break;
        case 3: is_done = tell(to, Order::Action::node, to); break;
        case 4: is_done = tell(from, Order::Action::node, to); break;
        default:
            for (const int leader : primaries()) {
                if (leader != move.from && leader != move.to)
                    static_cast<void>(tell(member(leader), Order::Action::node, to));
            }
            ++figures_.moves;
            return;
    }
    constexpr std::int64_t kMaxUs = 300'000;
    if (is_done) move.next_us = now_us_ + 1 + up_to(kMaxUs);
}

void ClusterWorld::move_keys(ClusterMember& from, ClusterMember& to, unsigned slot) {
    for (const std::uint64_t key : from.data_.keys_in(slot)) {
        to.change({new_write(), slot, 0});
        from.change({new_write(), slot, key});
    }
}

// ---- The end of faults

void ClusterWorld::end_faults() {
    trace("all faults end");
    for (auto& row : blocked_) std::fill(row.begin(), row.end(), false);
    for (const auto& one : members_) {
        one->is_disk_full = one->is_disk_hung = false;
        one->pause(0);
        one->delay_replication(0);
        if (!one->is_alive()) one->start();
    }
}

void ClusterWorld::settle() {
    end_faults();
    const std::int64_t begun_us = now_us_;
    run_until([&] { return disagreement().empty(); }, 4 * kSecondUs + 3 * node_timeout_us());
    repair_addresses();
    repair_members();
    repair_moves();
    const std::int64_t repaired_us = now_us_;
    if (!run_until([&] { return disagreement().empty(); },
                   15 * kSecondUs + static_cast<std::int64_t>(settings.blacklist_ttl_s) * kSecondUs + recovery_us()) &&
        error_.empty())
        fail("the nodes do not agree: " + disagreement());
    figures_.slowest_settling_us = std::max(figures_.slowest_settling_us, now_us_ - std::max(begun_us, repaired_us));
}

// Without host names, nodes that all moved while they were down cannot find each other, as in Redis. Gossip carries no
// names, so that also holds for a node that the others know only from an old nodes.conf.
void ClusterWorld::repair_addresses() {
    const auto has_name = [](ClusterMember& one, const ClusterMember& other) {
        const cluster::Node* const node = one.node().nodes().find(other.id());
        return node != nullptr && !node->host_name.empty();
    };
    bool has_met = false;
    for (const auto& one : members_) {
        for (const auto& other : members_) {
            const cluster::Node* const node = one->node().nodes().find(other->id());
            const bool is_lost = node != nullptr && one != other && node->at.ip != other->ip;
            if (!is_lost || knows(other->number, *one) || has_name(*one, *other) || has_name(*other, *one)) continue;
            one->node().meet(other->endpoint());
            has_met = true;
        }
    }
    if (has_met || !has_names_) run_until([&] { return disagreement().empty(); }, node_timeout_us());
}

// A node that lost its file is a new one. It joins as a replica, and the old one is forgotten.
void ClusterWorld::repair_members() {
    // The one that most others know.
    const auto known = [&](const ClusterMember& one) {
        return std::count_if(members_.begin(), members_.end(), [&](const auto& other) {
            return other->node().nodes().find(member(one.number).self().id) != nullptr;
        });
    };
    ClusterMember* hub = members_[0].get();
    for (const auto& one : members_) {
        if (known(*one) > known(*hub)) hub = one.get();
    }
    const auto is_member = [&](const ClusterMember& one) {
        return hub->node().nodes().find(member(one.number).self().id) != nullptr;
    };
    for (const auto& one : members_) {
        if (is_member(*one)) continue;
        trace(fmt::format("{} has to join", one->number));
        hub->node().meet(one->endpoint());
        if (!run_until([&] { return is_member(*one); }, 10 * kSecondUs)) return fail("a node can't join");
    }
    std::set<std::string> ghosts;
    for (const auto& one : members_) {
        for (const auto& [id, node] : one->node().nodes().all()) {
            if (find(id) == nullptr && !node->in_handshake) ghosts.insert(id);
        }
    }
    for (const std::string& ghost : ghosts) {
        trace("operators forget " + ghost);
        for (const auto& one : members_) {
            if (one->self().primary == nullptr || one->self().primary->id != ghost) continue;
            one->allow_any_data(kSecondUs);
            static_cast<void>(one->node().fail_over(cluster::ThisNode::FailoverKind::takeover));
        }
        for (const auto& one : members_) static_cast<void>(one->node().forget(ghost));
    }
    wait(node_timeout_us());
    for (const auto& one : members_) {
        if (!one->self().is_replica || one->self().primary != nullptr) continue;
        for (const int number : primaries()) {
            if (one->node().replicate(member(number).id())) break;
        }
    }
    // What has no owner now goes to one primary.
    cluster::SlotSet free;
    free.set_range(0, kSlotCount - 1);
    for (const auto& one : members_) free = free.without(one->self().slots);
    if (free.empty()) return;
    for (const auto& one : members_) {
        if (one->self().is_replica) continue;
        trace(fmt::format("{} gets {} slots that had no owner", one->number, free.count()));
        one->node().release_slots(free);
        one->node().add_slots(free);
        static_cast<void>(one->node().bump_epoch());
        return;
    }
}

// As the tools' `fix` does: keys go to the owner of their slot, and no slot is being moved any more.
void ClusterWorld::repair_moves() {
    for (const SlotMove& move : moves_) {
        for (const auto& one : members_) {
            const cluster::Node* const owner = one->node().nodes().owner(move.slot);
            ClusterMember* const to = owner == nullptr ? nullptr : find(owner->id);
            if (to != nullptr && to != one.get() && !one->self().is_replica) move_keys(*one, *to, move.slot);
            one->node().set_slot({.action = cluster::SetSlot::Action::stable, .slot = move.slot, .node = {}});
        }
    }
    moves_.clear();
}

}  // namespace keel::sim
