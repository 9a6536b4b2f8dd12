// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_atomic.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/log.h"

namespace keel::sim {

AtomicScenario::AtomicScenario(ClusterWorld& world) : world_(world), clients_(world, hosts_) {
    for (const auto& one : world.members())
        hosts_.push_back(std::make_unique<AtomicHost>(world, member(one->number), queues_));
}

AtomicMember& AtomicScenario::member(int number) const { return static_cast<AtomicMember&>(world_.member(number)); }

template <typename Item>
const Item& AtomicScenario::choose(const std::vector<Item>& items) {
    return items[world_.random().below(items.size())];
}

void AtomicScenario::run(int rounds) {
    if (world_.error().empty()) set_up();
    if (world_.error().empty() && world_.plan().queries) start_queries();
    for (int i = 0; i < rounds && world_.error().empty(); ++i)
        run_round(world_.plan().single_faults ? 1 : static_cast<int>(world_.random().below(7)));
    if (queries_) queries_->check_success_rate();
}

void AtomicScenario::start_queries() {
    const auto keys_in = [](const ClusterMember& one, unsigned slot) {
        return std::vector<ClusterQueries::Key>(one.has_keys(slot) ? 1 : 0, slot);
    };
    const auto unavailable = [this](const ClusterMember& one) {
        const cluster::AtomicMigrations& migrations = hosts_[ClusterWorld::index(one.number)]->migrations();
        return migrations.hidden().with(migrations.paused());
    };
    queries_ = std::make_unique<ClusterQueries>(world_, ClusterQueries::Dataset{slots_, keys_in, unavailable});
    run_round(/*faults=*/0);
    queries_->allow_faults();
}

void AtomicScenario::set_up() {
    // The groups of voters are fixed.
    world_.settings.allow_replica_migration = !world_.plan().has_voters && (world_.has_defaults() || world_.one_in(2));
    constexpr unsigned kShare = kSlotCount / AtomicMember::kShards;
    for (unsigned first = 0; first < kSlotCount; first += kShare) {
        // A primary without keys would wait for a replica to take over when it restarts.
        if (first + kShare < kSlotCount) {
            clients_.add_slot(first + 2);
            clients_.increment(first + 2);
        }
        for (const unsigned slot : {first, first + 1}) {
            slots_.push_back(slot);
            clients_.add_slot(slot);
            clients_.increment(slot);
        }
    }
    cluster::SlotSet rest;
    rest.set_range(slots_.back() + 1, kSlotCount - 1);
    member(AtomicMember::kShards - 1).node().release_slots(rest);
    member(0).node().release_slots(rest);
    member(0).node().add_slots(rest);
    static_cast<void>(member(0).node().bump_epoch());
    settle();
}

// ---- A round

void AtomicScenario::run_round(int faults) {
    const bool is_single = world_.plan().single_faults;
    world_.trace(fmt::format("a round with up to {} faults begins", faults));
    clients_write_ = true;
    involved_.clear();
    disturbed_.clear();
    for (const auto& host : hosts_) host->member().lost_records = {};
    while (involved_.empty() || world_.one_in(2)) start_migration();
    std::int64_t until_us = world_.now_us() + kSecondUs;
    int countdown = -1;  // steps until the next fault
    while (world_.error().empty() && world_.now_us() < until_us) {
        step();
        if (world_.one_in(is_single ? 100 : 40)) start_migration();
        if (!is_single && faults > 0 && world_.one_in(30)) slow_replication();
        const bool is_aimed = has_new_record() && world_.one_in(is_single ? 5 : 3);
        if (countdown < 0 && (is_aimed || world_.one_in(150))) countdown = static_cast<int>(world_.up_to(5));
        if (countdown < 0 || countdown-- > 0 || faults-- <= 0) continue;
        inject_fault();
        if (!is_single && world_.one_in(2)) countdown = static_cast<int>(world_.up_to(5));
        until_us = std::max(until_us, world_.now_us() + world_.up_to(5 * world_.node_timeout_us()));
    }
    if (is_single && !restarts_us_.empty() && world_.one_in(2) && can_be_replaced_) await_service();
    end_faults();
    settle();
}

void AtomicScenario::start_migration() {
    const unsigned first = world_.one_in(3) ? slots_.back() : choose(slots_);
    AtomicHost* const source = clients_.server_of(first);
    AtomicHost* const target = choose(hosts_).get();
    if (source == nullptr || target == nullptr || target == source || !target->member().runs() ||
        target->member().self().is_replica)
        return;
    cluster::SlotSet slots;
    const bool takes_all = world_.one_in(2);
    for (const unsigned slot : slots_) {
        if (slot == first || (source->serves(slot) && (takes_all || world_.one_in(3)))) slots.set(slot);
    }
    const std::string& target_id = target->member().id();
    const bool is_import = world_.one_in(4);
    log_role(static_cast<char>('0' + (is_import ? target : source)->member().number));
    if (is_import) {
        if (!target->migrations().request_import(slots)) return;
    } else {
        if (!source->migrations().check_start() || !source->migrations().check_export(slots, target_id)) return;
        source->migrations().start_export(slots, target_id);
    }
    ++world_.figures_.orders;
    involved_.insert(involved_.end(), {source->member().number, target->member().number});
}

void AtomicScenario::step() {
    world_.step();
    for (const auto& [number, due_us] : std::map{restarts_us_}) {
        if (world_.now_us() >= due_us) restart(member(number));
    }
    if (heals_us_ != 0 && world_.now_us() >= heals_us_) heal();
    for (const auto& host : hosts_) {
        if (!host || !host->member().runs()) continue;
        const bool was_idle = host->migrations().is_idle();
        host->step();
        if (was_idle && host->migrations().is_idle()) continue;
        for (const auto& job : host->migrations().jobs()) {
            const cluster::MigrationJob::Summary& summary = job->summary();
            if (summary.outcome == cluster::MigrationJob::Outcome::success && succeeded_.insert(summary.name).second)
                world_.figures_.moves += summary.slots.count();
            check_epochs(host->member(), *job);
        }
    }
    if (!world_.plan().has_voters) note_stranded_keys();
    clients_.step();
    if (queries_) queries_->step();
    if (clients_write_) clients_.increment(choose(slots_));
}

// A fault at any later time could leave the source's last claim in some node's table, so the target must have outbid it.
void AtomicScenario::check_epochs(const AtomicMember& one, const cluster::MigrationJob& job) {
    const cluster::MigrationJob::Summary& summary = job.summary();
    if (summary.is_export != job.is_active()) return;
    const auto owns_slots = [&] { return summary.slots.intersects(one.self().slots); };
    if (summary.is_export && owns_slots()) claim_epochs_[summary.name] = one.self().epoch;
    if (summary.is_export) return;
    const auto claim = claim_epochs_.extract(summary.name);
    const bool has_taken = claim && owns_slots() && summary.outcome == cluster::MigrationJob::Outcome::success;
    if (has_taken && disturbed_.empty() && claim.mapped() >= one.self().epoch)
        world_.fail(fmt::format("{} ends an import in epoch {}, and the source claimed the slots in epoch {}",
                                one.number, one.self().epoch, claim.mapped()));
}

bool AtomicScenario::has_new_record() {
    std::uint64_t versions = 0;
    for (const auto& host : hosts_) {
        if (host && host->member().is_primary()) versions += host->member().ledger().version();
    }
    return std::exchange(ledger_versions_, versions) != versions;
}

// ---- Faults

void AtomicScenario::inject_fault() {
    const std::vector<AtomicMember*>& group = member(choose(involved_)).group();
    const auto primary = std::ranges::find_if(group, [](auto* one) { return one->is_alive() && one->is_primary(); });
    AtomicMember& any = *choose(group);
    AtomicMember& victim = primary != group.end() && !world_.one_in(4) ? **primary : any;
    if (!victim.runs()) return;
    disturbed_.insert({victim.number, any.number});
    AtomicHost& host = *hosts_[ClusterWorld::index(victim.number)];
    const auto trace = [&](const AtomicMember& one, const char* what) {
        log_role(static_cast<char>('0' + one.number));
        world_.trace(fmt::format("fault: {} {}", one.number, what));
    };
    switch (world_.random().below(world_.plan().is_replay ? 12 : 15)) {
        case 12:
            trace(victim, "is partitioned in one direction");
            world_.cut_one_way(victim);
            heals_us_ = world_.now_us() + world_.up_to(5 * world_.node_timeout_us());
            return;
        case 13:
        case 14:
            if (world_.plan().single_faults) return kill(victim);
            return kill_primaries();
        case 0:
            trace(victim, "cancels its migrations");
            // A cancel in doubt overrides a failed target, and the operator accepts the loss of its writes.
            if (std::ranges::none_of(host.migrations().jobs(),
                                     [](auto& job) { return job->state_name() == "in-doubt"; }))
                host.migrations().cancel([](const auto&) { return true; });
            return;
        case 1: trace(victim, "loses its channels"); return host.break_channels();
        case 2: trace(victim, "stalls"); return victim.pause(world_.up_to(4 * world_.node_timeout_us()));
        case 3: trace(any, "lags"); return any.delay_replication(world_.up_to(2 * world_.node_timeout_us()));
        case 4: trace(victim, "is partitioned"); return isolate(victim, false);
        case 5: trace(any, "is partitioned on the bus"); return isolate(any, true);
        case 6:
        case 7: trace(any, "runs CLUSTER FAILOVER"); return fail_over(any);
        default: return kill(victim);
    }
}

// Without voters, FORCE discards writes by design.
void AtomicScenario::fail_over(AtomicMember& replica) {
    if (!replica.runs() || !replica.self().is_replica) return;
    const bool is_forced = world_.plan().has_voters && world_.one_in(2);
    if (is_forced) replica.allow_any_data(world_.settings.manual_failover_timeout_ms * 1000 + kSecondUs);
    static_cast<void>(
        replica.node().fail_over(is_forced ? cluster::FailoverKind::forced : cluster::FailoverKind::coordinated));
}

// Widens the window in which only the primary has a record.
void AtomicScenario::slow_replication() {
    for (AtomicMember* const one : member(choose(involved_)).group()) one->delay_replication(world_.up_to(kSecondUs));
}

void AtomicScenario::kill(AtomicMember& victim) {
    world_.trace(fmt::format("fault: {} is killed", victim.number));
    ++world_.figures_.crashes;
    can_be_replaced_ = !victim.self().is_voting_primary() || !victim.self().replicas.empty();
    hosts_[ClusterWorld::index(victim.number)].reset();
    victim.crash();
    restarts_us_[victim.number] =
        world_.now_us() +
        world_.up_to(world_.one_in(2) ? kSecondUs / 2 : 16 * kSecondUs + 2 * world_.node_timeout_us());
    // Voters tolerate the loss of a minority's data.
    if (!world_.one_in(3) || std::ranges::any_of(victim.group(), &AtomicMember::is_recovering)) return;
    world_.trace(fmt::format("{} loses its data", victim.number));
    victim.lose_data();
}

// The successors must then be elected without a majority of the primaries.
void AtomicScenario::kill_primaries() {
    for (const int number : world_.primaries()) {
        if (world_.one_in(4)) continue;
        disturbed_.insert(number);
        kill(member(number));
    }
}

void AtomicScenario::restart(AtomicMember& victim) {
    world_.trace(fmt::format("{} restarts", victim.number));
    restarts_us_.erase(victim.number);
    victim.start();
    hosts_[ClusterWorld::index(victim.number)] = std::make_unique<AtomicHost>(world_, victim, queues_);
}

void AtomicScenario::isolate(AtomicMember& victim, bool is_bus_only) {
    const std::size_t number = ClusterWorld::index(victim.number);
    for (std::size_t other = 0; other < hosts_.size(); ++other)
        world_.blocked_[number][other] = world_.blocked_[other][number] = other != number;
    victim.has_bus_fault = is_bus_only;
    heals_us_ = world_.now_us() + world_.up_to(5 * world_.node_timeout_us());
}

void AtomicScenario::heal() {
    world_.trace("all partitions end");
    heals_us_ = 0;
    for (auto& row : world_.blocked_) std::fill(row.begin(), row.end(), false);
    for (const auto& one : world_.members()) member(one->number).has_bus_fault = false;
}

// ---- Recovery

void AtomicScenario::await_service() {
    const std::int64_t until_us = world_.now_us() + world_.recovery_us();
    restarts_us_.begin()->second = until_us + kSecondUs;
    while (world_.error().empty()) {
        const auto unserved =
            std::ranges::find(slots_, nullptr, [this](unsigned slot) { return clients_.server_of(slot); });
        if (unserved == slots_.end()) return;
        if (world_.now_us() > until_us)
            world_.fail(fmt::format("slot {} is not served while one node is down", *unserved));
        step();
    }
}

void AtomicScenario::end_faults() {
    if (!world_.error().empty()) return;
    heal();
    while (!restarts_us_.empty()) restart(member(restarts_us_.begin()->first));
    world_.end_faults();
}

// A replaced primary returns after its successor has migrated all slots away and left the shard. As cluster/key_retention.h
// specifies, it keeps its outdated keys until the operator deletes them, also if it imports other slots meanwhile.
void AtomicScenario::note_stranded_keys() {
    for (const auto& host : hosts_) {
        if (!host) continue;
        AtomicMember& one = host->member();
        const auto is_sibling = [&](const auto& other) {
            return other.get() != &one && (!other->is_alive() || other->self().shard == one.self().shard);
        };
        if (!disturbed_.contains(one.number) || one.self().is_replica || one.self().slot_count > 0 ||
            !one.ledger().records().empty() || std::ranges::any_of(world_.members(), is_sibling))
            continue;
        for (const auto& [slot, counter] : one.counters()) one.lost_records.set(slot);
    }
}

// Without voters, a replica can be promoted without the last records of its primary. It then cannot know that the keys of
// exported slots are copies, and keeps them until the operator runs CLUSTER FLUSHSLOT.
void AtomicScenario::flush_unrecorded_copies() {
    for (const auto& host : hosts_) {
        const AtomicMember& one = host->member();
        const auto primary = std::ranges::find_if(hosts_, [&](const auto& other) {
            return other->member().self().shard == one.self().shard && other->can_write();
        });
        if (primary == hosts_.end() || !(*primary)->migrations().is_idle()) continue;
        static_cast<void>((*primary)->delete_keys(one.lost_records.without((*primary)->member().self().slots)));
    }
}

// The state must last for half a second, so that no election is still under way.
void AtomicScenario::settle() {
    constexpr int kStepsBetweenChecks = 10;
    const std::int64_t begun_us = world_.now_us();
    std::int64_t unsettled_us = begun_us;
    while (world_.error().empty()) {
        clients_write_ = clients_write_ && world_.now_us() - begun_us < kSecondUs / 2;
        for (int i = 0; i < kStepsBetweenChecks && world_.error().empty(); ++i) step();
        if (!world_.plan().has_voters && world_.now_us() - begun_us > 20 * kSecondUs) {
            flush_unrecorded_copies();
        }
        std::string reason = clients_.find_unsettled();
        if (reason.empty()) reason = world_.disagreement();
        if (!reason.empty()) unsettled_us = world_.now_us();
        if (reason.empty() && world_.now_us() - unsettled_us >= kSecondUs / 2) return clients_.acknowledge_all();
        if (unsettled_us - begun_us > 30 * kSecondUs + world_.timing.repl_timeout_us + world_.recovery_us())
            world_.fail("the cluster does not settle: " + reason);
    }
}

}  // namespace keel::sim
