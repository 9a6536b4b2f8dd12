// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/stall_announcer.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/resp/request_writer.h"
#include "replication/node.h"
#include "server/replication/replicator.h"
#include "server/session/pause.h"
#include "server/storage/command_stream.h"

namespace keel::sites {

bool StallAnnouncer::may_stall() {
    constexpr std::int64_t kMaxWaitUs = repl::StallNotice::kLifetimeUs - 1'000'000;
    // A pause keeps the offset constant, and must not keep the last writes from the other sites.
    if (deps_.replicator.node().replicas().all().empty() || deps_.pause.active()) return true;
    if (!notice_) {
        is_wanted_ = true;
        return false;
    }
    if (!is_acknowledged()) {
        if (deps_.clock.steady_us() - notice_->sent_us < kMaxWaitUs) return false;
        overdue_offset_ = notice_->offset;
    }
    notice_->is_used = true;
    return true;
}

bool StallAnnouncer::is_acknowledged() const {
    return std::ranges::none_of(deps_.replicator.node().replicas().all(), [this](const repl::Replica* replica) {
        return replica->is_online() && replica->acked >= overdue_offset_ && replica->acked < notice_->offset;
    });
}

bool StallAnnouncer::flush() {
    if ((!notice_ && !is_wanted_) || deps_.pause.active()) return false;
    const std::int64_t now_us = deps_.clock.steady_us();
    if (std::exchange(is_wanted_, false)) {
        write_record("begin");
        notice_ = Notice{deps_.replicator.node().history().offset(), now_us};
        deps_.replicator.ask_for_acks();
        return true;
    }
    if (!notice_->is_used && now_us - notice_->sent_us < repl::StallNotice::kLifetimeUs) return false;
    write_record("end");
    notice_.reset();
    return true;
}

void StallAnnouncer::write_record(Bytes state) {
    std::string record;
    append_request(record, {"PING", fmt::format("{}stall {}", repl::StreamReader::kRecord, state)});
    deps_.stream.tell_replicas(record);
}

}  // namespace keel::sites
