// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/stall_announcer.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/resp/request_writer.h"
#include "replication/node.h"
#include "server/replication/replicator.h"
#include "server/storage/command_stream.h"

namespace keel::sites {

bool StallAnnouncer::may_stall(std::int64_t seconds) {
    constexpr std::int64_t kMaxWaitUs = 5'000'000;  // for the replicas outside the majority
    const repl::Node& node = deps_.replicator.node();
    const repl::VoterList& voters = node.voters().record().voters;
    const std::size_t majority = node.voters().active() && voters.formed ? voters.majority() : 1;
    const std::vector<std::uint64_t> sessions = online_sessions();
    if (sessions.empty()) return majority == 1;
    // A replica that has connected since may have started behind the announcement.
    if (!notice_ || notice_->seconds < seconds || !std::ranges::includes(notice_->sessions, sessions)) {
        wanted_s_ = std::max(wanted_s_, seconds);
        return false;
    }
    notice_->asked_us = deps_.clock.steady_us();
    if (std::cmp_less(1 + node.count_acked(notice_->offset, false), majority)) return false;
    if (!is_acknowledged()) {
        if (notice_->asked_us - notice_->sent_us < kMaxWaitUs) return false;
        overdue_offset_ = notice_->offset;
    }
    notice_->is_used = true;
    return true;
}

std::vector<std::uint64_t> StallAnnouncer::online_sessions() const {
    std::vector<std::uint64_t> sessions;
    for (const repl::Replica* const replica : deps_.replicator.node().replicas().all()) {
        if (replica->is_online()) sessions.push_back(replica->session);
    }
    std::ranges::sort(sessions);
    return sessions;
}

bool StallAnnouncer::is_acknowledged() const {
    return std::ranges::none_of(deps_.replicator.node().replicas().all(), [this](const repl::Replica* replica) {
        return replica->is_online() && replica->acked >= overdue_offset_ && replica->acked < notice_->offset;
    });
}

bool StallAnnouncer::flush() {
    constexpr std::int64_t kMaxIdleUs = 2'000'000;  // a merge that waits for memory asks once a second
    if (!notice_ && wanted_s_ == 0) return false;
    repl::Node& node = deps_.replicator.node();
    const std::int64_t now_us = deps_.clock.steady_us();
    const std::int64_t blocked_us = now_us - std::exchange(flushed_us_, now_us);
    if (notice_) {
        const std::int64_t limit_us = 1'000'000 * (deps_.settings.replication.timeout_s + notice_->seconds);
        node.voters().timer().note_own_stall(std::min(blocked_us, limit_us));
    }
    if (const std::int64_t seconds = std::exchange(wanted_s_, 0); seconds > 0) {
        write_record(seconds);
        notice_ = Notice{node.history().offset(), seconds, now_us, now_us, online_sessions()};
        deps_.replicator.ask_for_acks();
        return true;
    }
    if (!notice_->is_used && now_us - notice_->asked_us < kMaxIdleUs) return false;
    write_record(0);  // does nothing on a replica
    notice_.reset();
    return true;
}

void StallAnnouncer::write_record(std::int64_t seconds) {
    std::string record;
    append_request(record, {"PING", fmt::format("{}stall {}", repl::StreamReader::kRecord, seconds)});
    deps_.stream.tell_replicas(record);
}

}  // namespace keel::sites
