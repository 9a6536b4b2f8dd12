// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voter_acks.h"

#include <algorithm>
#include <utility>

#include "protocol/base/log.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kQuorumTimeoutUs = 1'000'000;
constexpr std::int64_t kAckTimeoutUs = 2'000'000;

}  // namespace

void VoterAcks::begin_epoch(std::uint64_t epoch) {
    epoch_ = epoch;
    epoch_start_us_ = quorum_us_ = clock_.steady_us();
    checked_us_ = grace_until_us_ = 0;
    has_quorum_ = true;
    last_ack_us_.clear();
    departed_.clear();
    responsive_since_us_.clear();
    copies_.clear();
    last_led_epoch_ = std::max(last_led_epoch_, epoch);
}

// Invariant 2: a data directory was copied with its voter file.
bool VoterAcks::is_duplicate(const Replica& one, const Replica& other) const {
    const std::int64_t recent_us = clock_.steady_us() - kQuorumTimeoutUs;
    return one.voter == other.voter && one.node != other.node && one.epoch_acked_us >= recent_us &&
           other.epoch_acked_us >= recent_us;
}

void VoterAcks::warn_of_duplicates() {
    constexpr std::int64_t kRepeatUs = 60'000'000;
    const auto& all = replicas_.all();
    for (auto one = all.begin(); one != all.end(); ++one) {
        const auto other =
            std::find_if(one + 1, all.end(), [&](const auto& next) { return is_duplicate(**one, *next); });
        if ((*one)->voter.empty() || other == all.end()) continue;
        if (clock_.steady_us() - warned_us_ < kRepeatUs) return;
        warned_us_ = clock_.steady_us();
        return log_warning(
            "{} and {} use the same voter file, and do not count. Stop the server whose directory was copied, remove "
            "its voter file and any nodes.conf, and restart it",
            (*one)->name(), (*other)->name());
    }
}

// The server that stays is the one whose acknowledgements were counted last, so it has all that they have confirmed. The
// last acknowledgements of a voter that has just moved can arrive after the first ones of its successor, hence the delay.
const Replica* VoterAcks::expel_copy(Bytes own_id) {
    constexpr std::int64_t kCertainUs = 3'000'000;
    constexpr std::size_t kMaxCopies = 8;
    const std::int64_t now_us = clock_.steady_us();
    const auto earlier_us = std::exchange(responsive_since_us_, {});
    std::vector<const Replica*> responsive;
    for (const Replica* const replica : replicas_.all()) {
        if (replica->voter.empty() || !is_id(replica->node) || now_us - replica->epoch_acked_us > kQuorumTimeoutUs ||
            std::ranges::contains(copies_, replica->node))
            continue;
        const auto known = earlier_us.find(replica->node);
        responsive_since_us_[replica->node] = known == earlier_us.end() ? now_us : known->second;
        responsive.push_back(replica);
    }
    const auto rank = [this](const Replica* one) {
        return std::pair{responsive_since_us_.at(one->node), ~one->confirmed};
    };
    std::ranges::stable_sort(responsive, {}, rank);
    for (auto at = responsive.begin(); at != responsive.end(); ++at) {
        const Replica& later = **at;
        const auto is_twin = [&](const Replica* one) { return is_duplicate(*one, later); };
        if (now_us - responsive_since_us_.at(later.node) < kCertainUs ||
            (later.voter != own_id && std::none_of(responsive.begin(), at, is_twin)))
            continue;
        log_warning("{} has the voter file of a server that was here before it, and is told to stay out", later.name());
        if (copies_.size() == kMaxCopies) copies_.erase(copies_.begin());
        copies_.push_back(later.node);
        return &later;
    }
    return nullptr;
}

const Replica* VoterAcks::find(const Voter& voter) const {
    const auto& all = replicas_.all();
    auto found =
        std::find_if(all.rbegin(), all.rend(), [&voter](const auto& replica) { return replica->voter == voter.id; });
    if (epoch_ == 0 || found == all.rend()) return nullptr;
    // A copy that is still synchronizing, or whose machine is off, must not hide the original.
    const auto outlives_newest = [&newest = **found](const Replica* older) {
        return older->voter == newest.voter && older->node != newest.node &&
               older->epoch_acked_us > std::max(newest.connected_us, newest.epoch_acked_us) + kQuorumTimeoutUs;
    };
    if (const auto older = std::find_if(found + 1, all.rend(), outlives_newest); older != all.rend()) found = older;
    if (!(*found)->is_online() || (*found)->epoch != epoch_) return nullptr;
    if (has_left(voter) || voter.id == unsaved_voter_) return nullptr;
    const bool has_duplicate =
        std::any_of(all.begin(), all.end(), [&](const auto& other) { return is_duplicate(**found, *other); });
    return has_duplicate ? nullptr : *found;
}

const Replica* VoterAcks::find_responsive(const Voter& voter) const {
    const Replica* const replica = find(voter);
    return replica != nullptr && clock_.steady_us() - replica->epoch_acked_us < kAckTimeoutUs ? replica : nullptr;
}

bool VoterAcks::is_absent(const Voter& voter) const {
    const std::int64_t now_us = clock_.steady_us();
    return std::none_of(replicas_.all().begin(), replicas_.all().end(), [&](const auto& replica) {
        return replica->voter == voter.id && (replica->acked == 0 || now_us - replica->acked_us < kAckTimeoutUs);
    });
}

bool VoterAcks::is_resyncing(const VoterList& list) const {
    return std::ranges::any_of(replicas_.all(), [&](const Replica* replica) {
        return replica->state >= Replica::State::receiving && replica->acked == 0 &&
               clock_.steady_us() - replica->progress_us < kAckTimeoutUs && list.find(replica->voter) != nullptr;
    });
}

std::int64_t VoterAcks::last_ack_us(const Voter& voter) const {
    const auto found = last_ack_us_.find(voter.id);
    return found == last_ack_us_.end() ? clock_.steady_us() : found->second;
}

std::size_t VoterAcks::count(const VoterList& list, Bytes own_id, std::uint64_t offset, Medium medium) const {
    return static_cast<std::size_t>(std::count_if(list.all.begin(), list.all.end(), [&](const Voter& voter) {
        const Replica* const replica = voter.id == own_id ? nullptr : find(voter);
        if (replica == nullptr) return false;
        const bool on_disk = medium == Medium::disk || (medium == Medium::disk_if_any && replica->has_aof);
        return (on_disk ? replica->epoch_fsynced : replica->confirmed) >= offset;
    }));
}

SyncedOffsets VoterAcks::synced_offsets(const VoterList& list, Bytes own_id, std::uint64_t own_fsynced,
                                        Range range) const {
    SyncedOffsets offsets;
    for (const Voter& voter : list.all) {
        std::uint64_t offset = 0;
        if (voter.id == own_id)
            offset = own_fsynced;
        else if (const Replica* const replica = find(voter); replica != nullptr && replica->has_aof)
            offset = replica->epoch_fsynced;
        if (offset > range.begin) offsets.raise(voter.id, {epoch_, std::min(offset, range.end)});
    }
    return offsets;
}

std::vector<const Replica*> VoterAcks::synced_replicas(std::uint64_t end_offset) const {
    constexpr std::uint64_t kMaxLagBytes = 1 << 20;
    std::vector<const Replica*> out;
    for (const auto& replica : replicas_.all()) {
        // Until its first acknowledgement a replica may still hold the data of another history.
        const bool is_synced = replica->is_online() && replica->acked > 0 &&
                               clock_.steady_us() - replica->acked_us < kAckTimeoutUs &&
                               replica->acked + kMaxLagBytes >= end_offset;
        if (!is_synced || replica->voter.empty() || replica->port == 0 || replica->host.empty()) continue;
        std::erase_if(out, [&](const Replica* older) { return older->voter == replica->voter; });
        out.push_back(replica);
    }
    return out;
}

bool VoterAcks::check_quorum(const VoterList& list, Bytes own_id, bool is_current, std::int32_t hz) {
    const std::int64_t now_us = clock_.steady_us();
    // With a low `hz`, acknowledgements are no more frequent than these calls.
    const std::int64_t pause_us = checked_us_ == 0 ? 0 : now_us - checked_us_;
    // A successor may have connected between the election and the first call.
    const std::int64_t listed_us = checked_us_ == 0 ? epoch_start_us_ : now_us;
    checked_us_ = now_us;
    const std::int64_t timeout_us = std::max(kQuorumTimeoutUs, 4 * pause_us);
    // A command that stalled this server stalls the voters for as long. The usual pause of a low `hz` is no stall.
    if (pause_us >= std::max<std::int64_t>(kQuorumTimeoutUs / 4, 2'000'000 / hz))
        grace_until_us_ = std::max(grace_until_us_, now_us + timeout_us);
    std::erase_if(last_ack_us_, [&list](const auto& entry) { return list.find(entry.first) == nullptr; });
    std::vector<std::int64_t> times;
    for (const Voter& voter : list.all) {
        last_ack_us_.try_emplace(voter.id, listed_us);
        if (voter.id == own_id) {
            times.push_back(now_us);
        } else if (const Replica* const replica = find(voter)) {
            last_ack_us_[voter.id] = replica->epoch_acked_us;
            times.push_back(replica->epoch_acked_us);
        }
    }
    warn_of_duplicates();
    std::sort(times.rbegin(), times.rend());
    const std::int64_t earlier_us = quorum_us_;
    if (is_current && times.size() >= list.majority()) quorum_us_ = std::max(quorum_us_, times[list.majority() - 1]);
    // A stall excuses silence, but only a new response ends the loss of the majority.
    if (has_quorum_ || quorum_us_ != earlier_us)
        has_quorum_ = now_us - quorum_us_ < timeout_us || now_us < grace_until_us_;
    return has_quorum_;
}

bool VoterAcks::is_quorum_overdue(std::int32_t hz) const {
    return clock_.steady_us() - quorum_us_ >= std::max<std::int64_t>(kQuorumTimeoutUs, 4'000'000 / hz);
}

}  // namespace keel::repl
