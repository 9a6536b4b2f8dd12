// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/atomic/job.h"

#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"

namespace keel::cluster {

bool Barrier::poll(const MigrationContext& cx, std::int64_t patience_us) {
    if (has_passed_) return true;
    const std::int64_t now = cx.clock.steady_us();
    if (!offset_) {
        if (!cx.host.can_write()) return false;
        offset_ = cx.host.request_acks();
        started_us_ = now;
    }
    has_passed_ = cx.host.is_replicated(*offset_) || (!cx.has_voters() && now - started_us_ > patience_us);
    return has_passed_;
}

MigrationJob::MigrationJob(const MigrationContext& context, Summary summary)
    : cx_(context), summary_(std::move(summary)) {
    summary_.created_us = summary_.updated_us = summary_.received_us = ack_sent_us_ = now();
}

Bytes MigrationJob::state_name() const {
    switch (summary_.outcome) {
        case Outcome::running: return running_state_name();
        case Outcome::success: return "success";
        case Outcome::cancelled: return "cancelled";
        default: return "failed";
    }
}

void MigrationJob::write_record(MigrationRecord::Step step) {
    KEEL_CHECK(cx_.host.can_write());
    const MigrationRecord record{summary_.name, step, summary_.peer, summary_.kind, summary_.slots};
    cx_.host.append_record(record.text());
    cx_.ledger.apply(record);
    barrier_.reset();
}

void MigrationJob::close_channel() {
    if (channel_ != 0) cx_.host.close(std::exchange(channel_, 0));
}

bool MigrationJob::keep_alive() {
    constexpr std::int64_t kAckIntervalUs = 1'000'000;
    if (now() - ack_sent_us_ >= kAckIntervalUs) {
        ack_sent_us_ = now();
        cx_.host.send(channel_, {"ACK"});
    }
    return now() - summary_.received_us <= cx_.host.idle_timeout_us();
}

void MigrationJob::set_outcome(Outcome outcome, const std::string& message) {
    if (!is_running()) return;
    summary_.outcome = outcome;
    summary_.message = message;
    summary_.updated_us = now();
    const char* const direction = summary_.is_export ? "to" : "from";
    if (outcome == Outcome::success) {
        log_notice("Slot migration {} of {} slots {} node {} has succeeded", summary_.name, summary_.slots.count(),
                   direction, summary_.peer);
    } else {
        log_warning("Slot migration {} of {} slots {} node {} has ended as {}: {}", summary_.name,
                    summary_.slots.count(), direction, summary_.peer, state_name(), message);
    }
}

void MigrationJob::append_ranges(std::vector<std::string>& arguments) const {
    arguments.emplace_back("SLOTSRANGE");
    summary_.slots.each_range([&](unsigned first, unsigned last) {
        arguments.push_back(integer_text(first));
        arguments.push_back(integer_text(last));
    });
}

}  // namespace keel::cluster
