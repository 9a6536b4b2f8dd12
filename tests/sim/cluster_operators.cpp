// SPDX-License-Identifier: BSD-3-Clause
//
// What operators do to the members of a cluster: at any moment, and as complete procedures in a healthy cluster
// (cluster_world.h, l to p, and r).
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "tests/sim/cluster_world.h"

namespace keel::sim {

// ---- Single commands

void ClusterWorld::reset_node(ClusterMember& one, bool hard) {
    if (!one.node().check_reset()) return;
    trace(fmt::format("{} gets CLUSTER RESET {}", one.number, hard ? "HARD" : "SOFT"));
    one.allow_any_data(1);
    one.node().reset(hard);
    one.forget_data();
    one.save_now();
    if (hard) one.older_volumes.clear();
}

void ClusterWorld::stop_replicating(ClusterMember& one) {
    if (!one.self().is_replica) return;
    trace(fmt::format("{} gets CLUSTER REPLICATE NO ONE", one.number));
    one.allow_any_data(1);
    one.node().stop_replicating();
    one.forget_data();
    one.save_now();
}

// As `redis-cli --cluster del-node`, except that nodes that do not reply are skipped.
void ClusterWorld::delete_node(ClusterMember& one) {
    if (one.self().slot_count > 0) return;
    trace(fmt::format("del-node of {}", one.number));
    for (const auto& other : members_) {
        if (other.get() != &one && other->runs()) static_cast<void>(other->node().forget(one.self().id));
    }
    reset_node(one, false);
}

// For a stopped node: a new address, or that of another stopped node.
void ClusterWorld::change_address(ClusterMember& one) {
    ClusterMember& other = member(pick());
    if (!other.is_alive() && &other != &one) {
        one.ip = std::exchange(other.ip, one_in(2) ? one.ip : new_address());
    } else {
        one.ip = new_address();
    }
}

void ClusterWorld::change_membership(ClusterMember& one, ClusterMember& other) {
    switch (random_.below(6)) {
        case 0: return delete_node(one);
        case 1: return stop_replicating(one);
        case 2:
            if (one.self().slot_count == 0) reset_node(one, one_in(2));
            return;
        case 3:
            if (other.is_alive() && other.self().slot_count == 0 && one.node().forget(other.self().id))
                trace(fmt::format("{} forgets {}", one.number, other.number));
            return;
        default:  // the steps of add-node
            for (const auto& added : members_) {
                if (!added->runs() || added->self().is_replica || added->self().slot_count > 0) continue;
                if (added->node().nodes().size() == 1) added->node().meet(one.endpoint());
                if (added->node().replicate(one.self().id))
                    trace(fmt::format("{} is added as a replica of {}", added->number, one.number));
            }
    }
}

// ---- Procedures

bool ClusterWorld::await_agreement(const char* what) {
    if (run_until([&] { return disagreement().empty(); }, recovery_us())) return true;
    if (error_.empty()) fail(fmt::format("no agreement after {}: {}", what, disagreement()));
    return false;
}

void ClusterWorld::add_replica(ClusterMember& added, ClusterMember& primary) {
    added.node().meet(primary.endpoint());
    if (!run_until([&] { return added.node().replicate(primary.self().id).has_value(); }, 5 * node_timeout_us()))
        fail(fmt::format("{} cannot be added as a replica", added.number));
}

// The node is removed, and returns with its old id or a new one.
void ClusterWorld::remove_and_add(ClusterMember& replica, ClusterMember& primary) {
    const std::uint64_t kind = random_.below(3);
    if (kind == 0) {
        stop_replicating(replica);
        if (!await_agreement("REPLICATE NO ONE")) return;
    } else if (kind == 1) {
        delete_node(replica);
        wait(static_cast<std::int64_t>(settings.blacklist_ttl_s + 1) * kSecondUs);
    } else {
        trace(fmt::format("{} returns with an empty volume", replica.number));
        const std::string old_id = replica.self().id;
        replica.crash();
        replica.erase_volume();
        if (one_in(2)) change_address(replica);
        replica.start();
        if (!primary.node().forget(old_id)) return fail("the old id cannot be forgotten");
    }
    add_replica(replica, primary);
}

// Each primary hands over before it stops. Without host names, the other nodes learn each new address from the node itself.
void ClusterWorld::restart_rolling() {
    trace("rolling restart");
    std::string free_address = new_address();
    for (const auto& one : members_) {
        if (one->self().is_voting_primary() && !one->self().replicas.empty()) {
            hand_over(*one, *find(one->self().replicas[0]->id));
            if (!await_agreement("a planned failover")) return;
        }
        one->save_now();
        one->crash();
        wait(up_to(node_timeout_us() / 2));
        std::swap(one->ip, free_address);  // that of the previous node
        one->start();
        if (!await_agreement("a restart on another address")) return;
    }
}

// The replica still holds the data of its old shard when its new primary dies. check_elected() rejects a takeover.
void ClusterWorld::repoint(ClusterMember& replica, ClusterMember& primary) {
    const std::vector<int> all = primaries();
    ClusterMember& target = member(all[random_.below(all.size())]);
    if (&target == &primary) return;
    trace(fmt::format("{} is repointed to {}, which dies", replica.number, target.number));
    const cluster::SlotSet slots = target.self().slots;
    const bool can_fail_over = target.self().replicas.size() >= std::max<std::size_t>(1, plan_.voter_majority());
    target.crash();
    if (!replica.node().replicate(target.id())) return fail("CLUSTER REPLICATE is refused");
    if (one_in(2)) {
        replica.save_now();
        replica.crash();
        replica.start();
    }
    wait(3 * node_timeout_us());
    if (can_fail_over && successor(slots, 3 * kSecondUs + promotion_limit_us()) == nullptr)
        return fail("no replica with the data takes over after repointing");
    target.start();
    if (!await_agreement("repointing")) return;
    if (replica.self().is_replica) static_cast<void>(replica.node().replicate(primary.self().id));
    if (settings.allow_replica_migration) wait(6 * kSecondUs);  // the next fault must not overlap with a migration
}

// The new primary dies before the other replica has resynced with it.
void ClusterWorld::lose_two_primaries(ClusterMember& primary) {
    if (primary.self().replicas.size() < 2 || plan_.has_voters) return;
    ClusterMember& first = *find(primary.self().replicas[0]->id);
    ClusterMember& second = *find(primary.self().replicas[1]->id);
    const cluster::SlotSet slots = primary.self().slots;
    const std::size_t writes = second.data_.log.size();
    second.delay_replication(3600 * kSecondUs);
    hand_over(primary, first);
    const auto is_known = [&](const auto& one) {
        const cluster::Node* const node = one->node().nodes().find(second.self().id);
        return node->primary != nullptr && node->primary->id == first.self().id;
    };
    if (!run_until([&] { return std::all_of(members_.begin(), members_.end(), is_known); },
                   kSecondUs + node_timeout_us() / 2))
        return fail("the other replica does not change to the new primary");
    trace(fmt::format("{} and {} die", primary.number, first.number));
    primary.crash();
    first.crash();
    const ClusterMember* const taker = successor(slots, node_timeout_us() + 3 * kSecondUs);
    if (taker == nullptr || taker->data_.log.size() < writes) return fail("the last replica does not take over");
    second.delay_replication(0);
    primary.start();
    first.start();
}

void ClusterWorld::shut_down(ClusterMember& primary, ClusterMember& replica) {
    const cluster::SlotSet slots = primary.self().slots;
    trace(fmt::format("{} announces its shutdown to {}", primary.number, replica.number));
    if (!replica.node().fail_over(cluster::FailoverKind::on_shutdown)) return fail("the failover is refused");
    if (one_in(4)) {  // an old announcement, from the replication backlog
        wait(settings.manual_failover_timeout_ms * 1000 + kSecondUs);
        if (replica.is_primary()) fail("the replica replaces a primary that is running");
        return;
    }
    primary.crash();
    if (successor(slots, kSecondUs + promotion_limit_us()) != &replica) return fail("the replica does not take over");
    primary.start();
}

// The replicas restart from their files while the primary is dead, or while it returns without data.
void ClusterWorld::restart_shard(ClusterMember& primary) {
    const cluster::SlotSet slots = primary.self().slots;
    const bool returns_empty = settings.replica_validity_factor != 0 || one_in(2);
    std::vector<ClusterMember*> shard;
    for (const cluster::Node* const replica : primary.self().replicas) shard.push_back(find(replica->id));
    const std::size_t writes = shard[0]->data_.log.size();
    trace(fmt::format("the shard of {} restarts", primary.number));
    primary.crash();
    for (ClusterMember* const replica : shard) {
        replica->crash();
        if (replica != shard[0] && one_in(2)) replica->forget_data();
        replica->start();
    }
    primary.forget_data();
    if (returns_empty) primary.start();
    const ClusterMember* const taker = successor(slots, node_timeout_us() + 3 * kSecondUs + promotion_limit_us());
    if (taker == nullptr) return fail("no restarted replica takes over");
    if (taker->data_.log.size() < writes) return fail("the shard loses the data of a restarted replica");
    if (!returns_empty) primary.start();
}

}  // namespace keel::sim
