// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_atomic_member.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace keel::sim {

void AtomicMember::start() {
    is_deposed_ = false;
    change_role();
    load(log_);
    ClusterMember::start();
    if (world_.plan().has_voters && life() > 1 && !self().is_replica) is_promoting_ = has_restarted_ = true;
}

void AtomicMember::lose_data() {
    log_.clear();
    forget_data();
    log_term_ = 0;
    is_recovering_ = true;
}

const std::vector<AtomicMember*>& AtomicMember::group() const {
    if (!group_.empty()) return group_;
    for (const auto& one : world_.members()) {
        if (shares_voters_with(*one)) group_.push_back(static_cast<AtomicMember*>(one.get()));
    }
    return group_;
}

bool AtomicMember::reaches(const AtomicMember& other) const {
    return has_bus_fault || other.has_bus_fault || world_.reaches(number, other.number);
}

bool AtomicMember::is_connected_to(const ClusterMember& other) const {
    const auto& peer = static_cast<const AtomicMember&>(other);
    return reaches(peer) && peer.reaches(*this);
}

// ---- Data

void AtomicMember::append(const DataChange& change) {
    log_.push_back(std::make_shared<const DataChange>(change));
    if (change.kind != DataChange::Kind::record) apply(change, ledger_);
}

void AtomicMember::apply(const DataChange& change, cluster::MigrationLedger& ledger) {
    if (change.kind == DataChange::Kind::increment) {
        Counter& counter = counters_[change.slot];
        counter.insert(counter.end(), change.increments.begin(), change.increments.end());
    } else if (change.kind == DataChange::Kind::erase) {
        counters_.erase(change.slot);
        ++deletions_;
    } else if (!world_.plan().lacks(Rule::replicated_ledger)) {
        const auto record = cluster::MigrationRecord::parse(change.record);
        if (!record) return world_.fail("an invalid record: " + change.record);
        ledger.apply(*record);
    }
}

bool AtomicMember::is_prefix_of(const Log& log) const {
    return !log_.empty() && log_.size() <= log.size() && log_.back() == log[log_.size() - 1];
}

void AtomicMember::replay(const Log& log, std::size_t end) {
    while (log_.size() < end) {
        log_.push_back(log[log_.size()]);
        apply(*log_.back(), ledger_);
    }
}

// A snapshot contains only the current records.
void AtomicMember::load(Log log) {
    log_ = std::move(log);
    counters_.clear();
    ++deletions_;
    cluster::MigrationLedger current;
    for (const auto& change : log_) apply(*change, current);
    ledger_.clear();
    for (const auto& [name, record] : current.records()) ledger_.apply(record);
}

cluster::DataState AtomicMember::data() const {
    cluster::DataState state = ClusterMember::data();
    state.offset = offset();
    state.is_empty = counters_.empty();
    state.is_migrating_slots = !ledger_.records().empty();
    state.is_primary_listed = state.is_voter;  // the groups are fixed
    return state;
}

// ---- Replication

bool AtomicMember::is_replicated(std::uint64_t offset) const {
    if (world_.plan().has_voters) {
        const auto count = std::ranges::count_if(acks_, [&](const auto& ack) { return ack.second.offset >= offset; });
        return is_primary() && 2 * (count + 1) > world_.plan().replicas + 1;
    }
    return std::ranges::all_of(acks_, [&](const auto& entry) {
        const auto& [replica, ack] = entry;
        const bool is_online = replica->is_alive() && replica->life() == ack.life && replica->primary_id_ == id() &&
                               world_.now_us() - ack.received_us < world_.timing.repl_timeout_us;
        return !is_online || ack.offset >= offset;
    });
}

bool AtomicMember::can_sync_with(AtomicMember& primary) {
    if (!reaches(primary) || !primary.reaches(*this) || primary.node().is_silent()) return false;
    if (!is_link_up_ && full_copy_us_ == 0 && !node().is_primary_verified()) return false;
    if (world_.plan().has_voters) return primary.is_primary() && primary.term_ >= term_;
    return primary.primary_id_.empty() || primary.is_link_up_;
}

void AtomicMember::note_lost_records(const Log& log) {
    if (data_shard_ != self().shard) return;
    for (auto change = std::ranges::mismatch(log_, log).in1; change != log_.end(); ++change) {
        if (const auto record = cluster::MigrationRecord::parse((*change)->record))
            lost_records = lost_records.with(record->slots);
    }
}

// True: it is complete. A voter keeps its log until then.
bool AtomicMember::poll_full_sync(const AtomicMember& primary) {
    if (!(is_link_up_ && log_.empty()) && awaits_snapshot()) return false;
    is_link_up_ = false;
    if (full_copy_us_ == 0) {
        is_loading_ = true;
        if (!world_.plan().has_voters) {
            note_lost_records(primary.log_);
            load({});
        }
        full_copy_us_ = world_.now_us() + world_.up_to(world_.timing.max_sync_us);
    }
    if (world_.now_us() < full_copy_us_) return false;
    world_.trace(fmt::format("{} has loaded a snapshot of {} at offset {}", number, primary.number, primary.offset()));
    load(primary.log_);
    is_loading_ = false;
    full_copy_us_ = 0;
    return true;
}

void AtomicMember::copy_data() {
    if (primary_id_.empty()) return;
    auto* const primary = static_cast<AtomicMember*>(find_primary());
    if (primary != nullptr && primary->is_paused()) return;
    if (primary == nullptr || !can_sync_with(*primary)) {
        is_link_up_ = false;
        full_copy_us_ = snapshot_us_ = 0;
        return;
    }
    if (world_.now_us() < delayed_until_us_) return;
    term_ = primary->term_;
    const bool continues = !is_loading_ && (is_prefix_of(primary->log_) || (log_.empty() && primary->log_.empty()));
    if (!continues && !poll_full_sync(*primary)) return;
    has_synced_ = is_link_up_ = true;
    data_shard_ = self().shard;
    copied_us_ = clock_.steady_us();
    if (offset() >= primary->term_offset_) {
        log_term_ = term_;
        is_recovering_ = false;
        primary->acks_[this] = {offset(), life(), world_.now_us()};
    }
    Random& random = world_.random();
    const std::uint64_t behind = primary->offset() - offset();
    replay(primary->log_, offset() + (random.below(3) == 0 ? random.below(behind + 1) : behind));
}

// ---- Roles

void AtomicMember::change_role() {
    acks_.clear();
    has_restarted_ = false;
    ++role_changes_;
}

void AtomicMember::replicate_from(const cluster::Node& primary) {
    is_deposed_ = false;
    change_role();
    ClusterMember::replicate_from(primary);
}

void AtomicMember::promote() {
    if (std::exchange(is_deposed_, false)) is_promoting_ = true;
    change_role();
    ClusterMember::promote();
}

bool AtomicMember::is_superseded() const {
    return std::ranges::any_of(group(), [this](const AtomicMember* one) { return one->term_ > term_; });
}

void AtomicMember::finish_promotion() {
    if (!primary_id_.empty() || is_deposed_ || world_.now_us() < leads_us_) return;
    if (!world_.plan().has_voters) {
        is_promoting_ = is_recovering_ = false;
        return;
    }
    if (!is_promoting_ && !is_superseded()) return;
    std::vector<AtomicMember*> reached = group();
    std::erase_if(reached, [this](auto* one) { return !one->runs() || !reaches(*one) || !one->reaches(*this); });
    const auto is_rival = [this](const AtomicMember* one) {
        return is_promoting_ ? has_restarted_ && one->is_primary() : one->term_ > term_;
    };
    if (std::ranges::any_of(reached, is_rival)) {
        step_down();
    } else if (is_promoting_) {
        elect(reached);
    }
}

void AtomicMember::step_down() {
    world_.trace(fmt::format("{} steps down", number));
    change_role();
    is_promoting_ = self().is_replica;  // it has won the cluster's election, and tries again
    is_deposed_ = !is_promoting_;
}

void AtomicMember::elect(const std::vector<AtomicMember*>& reached) {
    const auto votes = std::ranges::count(reached, false, &AtomicMember::is_recovering_);
    if (2 * votes <= world_.plan().replicas + 1) return;
    const AtomicMember* const newest = std::ranges::max(reached, {}, [](const AtomicMember* one) {
        return std::pair{one->log_term_, one->offset()};
    });
    if (is_prefix_of(newest->log_))
        replay(newest->log_, newest->offset());
    else
        load(newest->log_);
    log_term_ = std::ranges::max(reached, {}, &AtomicMember::term_)->term_ + 1;
    for (AtomicMember* const one : reached) {
        one->term_ = log_term_;
        if (one->is_primary()) one->step_down();
    }
    term_offset_ = offset();
    is_promoting_ = is_recovering_ = false;
    change_role();
    world_.trace(fmt::format("{} is the primary of term {} at offset {}", number, term_, offset()));
}

}  // namespace keel::sim
