// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/shard_copy.h"

#include <algorithm>

#include "protocol/base/check.h"

namespace keel::cluster {

namespace {

// A node's id stands in for a shard id that is not known yet.
bool has_announced_shard(const Nodes& nodes, const Node& node) {
    return (node.is_keel || node.is_self) && !nodes.all().contains(node.shard);
}

// After a recovery from a lost majority, the former voters can still be a majority of the old group. Their epochs do
// not show which group is the newer one, because they continue to elect. A replica without a voter list would be
// promoted without fetching the newest data.
bool is_outside_voter_group(const Node& replica) {
    const Node& primary = *replica.primary;
    const std::uint64_t group = primary.voter_group.digest;
    if (group == 0 || replica.voter_group.digest == group) return false;
    // Older releases announce neither their group nor a profile digest.
    if (replica.voter_group.digest == 0 && !replica.is_self && replica.echoed_digest == 0) return false;
    // Old data is better than none. A member that is still a replica long after it has won may never get its majority.
    return !primary.has_lost_data || std::ranges::any_of(primary.replicas, [group](const Node* other) {
        const bool is_stuck = other->elected_us != 0 && other->data_received_us - other->elected_us > kVoterElectionUs;
        return other->voter_group.digest == group && other->offset > 0 && other->is_up() && !other->no_failover &&
               !is_stuck;
    });
}

}  // namespace

const char* find_sign_of_foreign_data(const Nodes& nodes, const Node& replica) {
    const Node& primary = *replica.primary;
    if (is_outside_voter_group(replica)) return "it is not in the voter group of its primary";
    if (in_one_shard(replica, primary) || !has_announced_shard(nodes, replica) || !has_announced_shard(nodes, primary))
        return nullptr;
    // As in on_new_shard_id(), an id that no other node uses only renames the shard.
    const bool has_moved = std::ranges::any_of(nodes.all(), [&primary](const auto& entry) {
        return entry.second.get() != &primary && in_one_shard(*entry.second, primary);
    });
    return has_moved ? "its data is from before its primary joined another shard" : nullptr;
}

// nodes.conf can name a new primary while the files still hold the data of the previous shard.
void ShardCopy::on_loaded() {
    const Node* const primary = cx_.nodes.self().primary;
    KEEL_CHECK(primary != nullptr && state_ <= State::foreign);
    const State loaded = is_foreign() ? State::doubtful : State::undated;
    primary->slots.each([&](unsigned slot) {
        if (state_ != loaded && cx_.host.has_keys(slot)) state_ = loaded;
    });
}

void ShardCopy::on_demoted(bool was_paused, std::int64_t now) {
    state_ = was_paused ? State::dated : State::undated;
    current_us_ = now;
}

// An id that is already in use means that the primary has joined that shard and was promoted there, unnoticed by this
// replica. An unused id only renames the shard.
void ShardCopy::on_new_shard_id() {
    const Node& primary = cx_.nodes.leader();
    const bool is_first_id = cx_.nodes.self().shard == primary.id;  // a placeholder until the first announcement
    const auto has_id = [&](const Node* node) { return node != &primary && in_one_shard(*node, primary); };
    const bool has_moved =
        is_first_id ? other_shards_.contains(primary.shard) : std::ranges::any_of(cx_.nodes.others(), has_id);
    if (!has_moved) return;
    on_shard_left();
    cx_.host.resync_with(primary);
}

void ShardCopy::on_shard_left() {
    const DataState data = cx_.host.data();
    const bool has_data = data.offset > 0 || data.is_loading;
    state_ = has_data && cx_.host.safeguards().records_foreign_data ? State::foreign : State::none;
    other_shards_.clear();
}

void ShardCopy::note_other_shards() {
    other_shards_.clear();
    const Node& primary = cx_.nodes.leader();
    if (cx_.nodes.self().shard != primary.id) return;
    for (const Node* const node : cx_.nodes.others()) {
        if (node != &primary && node->is_voting_primary() && node->is_up()) other_shards_.insert(node->shard);
    }
}

void ShardCopy::update(std::int64_t now) {
    if (!cx_.nodes.self().is_replica) return;
    const DataState data = cx_.host.data();
    if (!data.has_synced) return;
    const std::int64_t current_us = data.is_link_up ? now : data.link_down_us;
    current_us_ = state_ == State::dated ? std::max(current_us_, current_us) : current_us;
    if (state_ != State::dated) note_other_shards();
    const bool was_foreign = is_foreign();
    state_ = State::dated;
    if (was_foreign) cx_.host.save();
}

bool ShardCopy::exists() const {
    const DataState data = cx_.host.data();
    return data.is_complete && (state_ >= State::doubtful || data.has_synced);
}

// The list may have announced names instead of addresses. Without keys, only the offset then shows that the files are loaded.
bool ShardCopy::is_shard_voter() const {
    const DataState data = cx_.host.data();
    const bool is_empty_copy = data.is_empty && data.is_complete && data.offset > 0;
    return cx_.nodes.self().primary != nullptr && data.voter_majority > 0 &&
           (data.is_primary_listed || ((exists() || is_empty_copy) && !is_foreign()));
}

// If the shard has no keys, only the offset shows that a restarted voter has loaded its files.
bool ShardCopy::is_nominated() const {
    const DataState data = cx_.host.data();
    return data.is_nominated && is_shard_voter() && (exists() || (data.is_complete && data.offset > 0));
}

std::optional<std::int64_t> ShardCopy::age_ms(std::int64_t now) const {
    if (state_ != State::dated) return std::nullopt;
    return (now - current_us_) / 1000;
}

std::uint64_t ShardCopy::offset() const {
    if (cx_.nodes.self().is_replica && !exists()) return 0;
    const DataState data = cx_.host.data();
    return is_foreign() && !data.has_synced ? std::min<std::uint64_t>(data.offset, 1) : data.offset;
}

}  // namespace keel::cluster
