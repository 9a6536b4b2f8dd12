// SPDX-License-Identifier: BSD-3-Clause
//
// What the state of a voter's disk allows: recording a vote, and remaining the primary.
#pragma once

#include <algorithm>
#include <cstdint>

#include "replication/stall_detector.h"
#include "replication/voter_file_writer.h"
#include "replication/voter_host.h"

namespace keel::repl {

class DiskMonitor {
  public:
    // A disk counts as failed when an fsync takes so long. A primary waits longer before it hands its role over.
    static constexpr std::int64_t kStallUs = 3'000'000;
    static constexpr std::int64_t kMinHandoverStallUs = 5'000'000;

    DiskMonitor(const VoterHost& host, const VoterFileWriter& file) : host_(host), file_(file) {}

    // At least once a second.
    void sample(std::uint64_t fsynced_offset, std::int64_t now_us) {
        aof_stall_.sample(host_.is_fsync_pending(), fsynced_offset, now_us);
    }

    [[nodiscard]] bool can_record_vote() const { return !file_.has_failed() && file_.stalled_us() < kStallUs; }
    [[nodiscard]] bool can_lead() const {
        return can_record_vote() && host_.is_disk_writable() && aof_stall_.stalled_us() < kStallUs;
    }
    [[nodiscard]] bool is_healthy() const { return can_lead() && host_.is_cluster_file_writable(); }
    // A primary serves without its voter file. In a cluster, a hung disk also blocks its votes for other shards.
    [[nodiscard]] bool requires_handover(std::int64_t timeout_us, bool is_in_cluster) const {
        const std::int64_t stalled_us = std::max(aof_stall_.stalled_us(), is_in_cluster ? file_.stalled_us() : 0);
        return host_.voter_rules().hands_over && (stalled_us >= std::max(timeout_us, kMinHandoverStallUs) ||
                                                  !host_.is_disk_writable() || !host_.is_cluster_file_writable());
    }

  private:
    const VoterHost& host_;
    const VoterFileWriter& file_;
    StallDetector aof_stall_;
};

}  // namespace keel::repl
