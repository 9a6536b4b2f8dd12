// SPDX-License-Identifier: BSD-3-Clause
#include "replication/watermarks.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/check.h"
#include "replication/stream_reader.h"

namespace keel::repl {

namespace {

using VoterOffsets = absl::InlinedVector<std::uint64_t, 10>;

// The greatest offset that `count` voters have reached; 0 if that is below `least`.
std::uint64_t offset_reached_by(std::size_t count, VoterOffsets& offsets, std::uint64_t least) {
    if (offsets.size() < count) return 0;
    std::sort(offsets.begin(), offsets.end(), std::greater<>{});
    return offsets[count - 1] >= least ? offsets[count - 1] : 0;
}

}  // namespace

const Watermark& Watermarks::committed() {
    if (is_outdated_ || committed_.epoch != deps_.voters.leading_epoch()) update();
    return committed_;
}

void Watermarks::update() {
    const VoterGroup& voters = deps_.voters;
    is_outdated_ = is_only_voter_ = false;
    lease_end_us_ = kLongAgoUs;
    if (const std::uint64_t epoch = voters.leading_epoch(); epoch != committed_.epoch) {
        committed_ = requested_ = {.epoch = epoch};
        wants_acks_ = wants_fsync_ = false;
        fsync_offset_ = 0;
    }
    if (committed_.epoch == 0) return;

    const VoterList& list = voters.record().voters;
    const std::uint64_t end = deps_.node.log_end().offset;
    VoterOffsets in_memory;
    VoterOffsets on_disk;
    VoterOffsets leased;
    durable_voters_ = unknown_voters_ = 0;
    for (const Voter& voter : list.all) {
        if (voter.id == voters.record().id) {
            const auto fsynced = deps_.node.on_disk();
            is_only_voter_ = list.all.size() == 1;
            in_memory.push_back(end);
            leased.push_back(end);
            on_disk.push_back(std::min(fsynced.value_or(0), end));
            if (fsynced) ++durable_voters_;
        } else if (const Replica* const replica = voters.acks().find(voter)) {
            in_memory.push_back(replica->confirmed);
            leased.push_back(replica->leased);
            on_disk.push_back(replica->has_aof ? replica->epoch_fsynced : 0);
            if (replica->has_aof && replica->knows_levels) ++durable_voters_;
        } else {
            ++unknown_voters_;
        }
    }
    if (!deps_.host.voter_rules().strong_needs_disk) on_disk = in_memory;
    const std::uint64_t least = voters.epoch_begins();  // invariant 1
    committed_.memory = std::max(committed_.memory, offset_reached_by(list.majority(), in_memory, least));
    committed_.disk = std::max(committed_.disk, offset_reached_by(list.majority(), on_disk, least));
    KEEL_CHECK(committed_.memory <= end && committed_.disk <= end);  // invariant 2
    if (!deps_.settings.replication.lease_reads) return;
    const auto written_us = deps_.replicas.times().time_of(offset_reached_by(list.majority(), leased, least));
    if (written_us) lease_end_us_ = *written_us + kUsableLeaseUs;
}

Watermarks::Obstacle Watermarks::obstacle(ConsistencyLevel level) {
    const VoterGroup& voters = deps_.voters;
    const VoterList& list = voters.record().voters;
    if (committed().epoch == 0) {
        if (!deps_.node.leads()) return Obstacle::not_primary;
        if (!voters.active()) return Obstacle::no_voters;
        return list.formed ? Obstacle::no_majority : Obstacle::forming;
    }
    if (voters.lacks_majority()) return Obstacle::no_majority;
    // The other voters have left, or not joined yet.
    if (is_only_voter_ && deps_.settings.replication.consistency_voters > 1) return Obstacle::forming;
    if (level != ConsistencyLevel::strong || durable_voters_ >= list.majority()) return Obstacle::none;
    if (durable_voters_ + unknown_voters_ < list.majority()) return Obstacle::no_aof;
    constexpr std::int64_t kReconnectUs = 1'000'000;  // after an election
    if (deps_.clock.steady_us() - voters.acks().epoch_start_us() < kReconnectUs) return Obstacle::none;
    return list.all.size() - unknown_voters_ < list.majority() ? Obstacle::no_majority : Obstacle::no_aof;
}

Watermark Watermarks::request(const Watermark& needed) {
    if (needed.disk > committed_.disk)
        wants_fsync_ = true;  // the acknowledgement of the fsync serves both
    else if (needed.memory > committed_.memory)
        wants_acks_ = true;
    requested_.memory = std::max(requested_.memory, needed.memory);
    requested_.disk = std::max(requested_.disk, needed.disk);
    return needed;
}

Watermark Watermarks::need_for_write(ConsistencyLevel level, std::uint64_t end) {
    const std::uint64_t epoch = committed().epoch;
    return request({epoch, is_only_voter_ ? 0 : end, level == ConsistencyLevel::strong ? end : 0});
}

Watermark Watermarks::need_round_trip(std::uint64_t end) {
    const std::uint64_t epoch = committed().epoch;
    return request({epoch, is_only_voter_ ? 0 : end + 1, 0});
}

Watermark Watermarks::need_for_read(ConsistencyLevel level, std::uint64_t end, std::uint64_t changed) {
    const VoterRules& rules = deps_.host.voter_rules();
    // Data from earlier epochs counts once the record that begins this one does.
    const std::uint64_t seen = rules.reads_wait_for_writes ? std::max<std::uint64_t>(changed, 1) : 0;
    const bool skips_round_trip = holds_lease() || !rules.confirms_reads;
    Watermark needed = skips_round_trip ? Watermark{committed_.epoch, seen, 0} : need_round_trip(end);
    if (level == ConsistencyLevel::strong) needed.disk = seen;
    return request(needed);
}

// Renews the lease in its second half, so that a steady load of reads never waits.
bool Watermarks::holds_lease() {
    constexpr std::int64_t kRetryUs = kUsableLeaseUs / 8;
    if (committed().epoch == 0 || is_only_voter_ || !deps_.settings.replication.lease_reads) return false;
    const std::int64_t now_us = deps_.clock.steady_us();
    if (lease_end_us_ - now_us < kUsableLeaseUs / 2 && now_us - renewed_us_ >= kRetryUs) {
        renewed_us_ = now_us;
        wants_acks_ = true;
    }
    return now_us < lease_end_us_;
}

std::int64_t Watermarks::confirmed_us() {
    const std::uint64_t offset = committed().memory;
    if (is_only_voter_) return deps_.clock.steady_us();
    return deps_.replicas.times().time_of(offset).value_or(kLongAgoUs);
}

void Watermarks::flush(bool may_batch) {
    constexpr std::int64_t kMaxBatchUs = 2000;
    is_outdated_ = true;
    batch_end_us_ = 0;
    if (!wants_acks_ && !wants_fsync_) [[likely]]
        return;
    if (committed().epoch == 0 || deps_.host.is_stream_frozen()) return;
    is_outdated_ = true;
    const std::int64_t now_us = deps_.clock.steady_us();
    const bool is_syncing = committed_.disk < fsync_offset_ && now_us < fsync_sent_us_ + kMaxBatchUs;
    if (wants_fsync_ && is_syncing && !wants_acks_ && may_batch) {
        batch_end_us_ = fsync_sent_us_ + kMaxBatchUs;
        return;
    }
    if (std::exchange(wants_acks_, false)) deps_.stream.tell_replicas(StreamReader::kAckRequest);
    if (!std::exchange(wants_fsync_, false)) return;
    fsync_offset_ = requested_.disk;
    fsync_sent_us_ = now_us;
    deps_.host.request_fsync();
    deps_.stream.tell_replicas(StreamReader::kFsyncRequest);
}

}  // namespace keel::repl
