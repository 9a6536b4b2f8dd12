// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/recorder.h"

#include "protocol/base/number.h"

namespace keel::backup {

namespace {

constexpr std::int64_t kIdleIntervals = 12;
// Replaying less than this takes seconds, which is not worth a snapshot on the server.
constexpr std::int64_t kMinLogBytesPerBase = std::int64_t{1} << 30;

}  // namespace

Recorder::Recorder(RunContext& context, OpenTimeline& timeline, client::Address address,
                   std::optional<SyncLink> snapshot)
    : context_(context),
      timeline_(timeline),
      address_(std::move(address)),
      writer_({context.options.spool_directory, context.object_bytes(), std::bind_front(&Recorder::submit_log, this),
               context.options.command_names},
              timeline.last_log, timeline.tail) {
    writer_.set_last_base(timeline.base ? timeline.base->name.number : 0);
    if (snapshot) begin_base(std::move(snapshot));
}

void Recorder::submit_log(std::int64_t number, const Header& header, TempFile payload) {
    timeline_.last_log = number;
    timeline_.tail = header;
    closed_ms_ = steady_ms();
    if (!header.flushes.empty()) {
        flushed_ms_ = closed_ms_;
        log_notice("Timeline {}: {}", timeline_.number, header.flushes.back().text());
    }
    UnixMs restorable_ms = header.end_ms;
    for (const Exclusion& exclusion : header.exclusions) {
        if (exclusion.times.contains(header.end_ms)) restorable_ms = 0;
        note_change(exclusion.times.last + 1);
    }
    ++timeline_.uploads->waiting;
    const auto on_uploaded = [uploads = timeline_.uploads, restorable_ms] {
        if (restorable_ms != 0) uploads->end_ms = restorable_ms;
        --uploads->waiting;
    };
    context_.logs.submit({ObjectName::log(timeline_.number, number), header, std::move(payload), on_uploaded});
}

void Recorder::note_change(UnixMs time) {
    UnixMs known = context_.latest_change_ms;
    while (known < time && !context_.latest_change_ms.compare_exchange_weak(known, time)) continue;
}

// A flush is archived at once, so that `restore --before-flush` finds it.
bool Recorder::wants_sample() const {
    if (has_upload_backlog()) return false;
    return (base_ && base_->uploaded) || (!writer_.header().flushes.empty() && steady_ms() - flushed_ms_ >= 1000);
}

bool Recorder::is_log_due() const {
    if (has_upload_backlog()) return false;  // during an outage, logs are closed by size only
    if (closed_ms_ == 0 || wants_sample()) return true;
    // A PING counts too: `restore --before-flush` waits until the archive has reached the server's offset.
    const bool is_idle = context_.latest_change_ms <= timeline_.tail.end_ms && offset() == timeline_.tail.end_offset;
    const std::int64_t period_ms =
        std::min<std::int64_t>(context_.options.interval_ms * (is_idle ? kIdleIntervals : 1), 60'000);
    return steady_ms() - closed_ms_ + context_.poll_period_ms() / 2 >= period_ms;
}

bool Recorder::is_base_due(const Sample& sample) const {
    if (base_ || steady_ms() < retry_ms_ || has_upload_backlog() || !context_.has_disk_space()) return false;
    if (!timeline_.base || timeline_.uploads->is_base_requested) return true;
    const Header& last = timeline_.base->header;
    return sample.time - last.end_ms >= context_.options.base_interval_ms ||
           sample.offset - last.end_offset > std::max(last.bytes, kMinLogBytesPerBase);
}

Status Recorder::observe(const Sample& sample) {
    if (base_ && base_->has_begun && base_->time == 0) base_->time = std::max(sample.time, writer_.header().write_ms);
    if (timeline_.uploads->is_broken.exchange(false)) {
        timeline_.base.reset();
        timeline_.uploads->has_base = false;
    }
    if (is_base_due(sample)) begin_base(std::nullopt);
    note_change(writer_.header().write_ms);
    return writer_.observe(sample, is_log_due(), sample.finished_ms);
}

void Recorder::begin_base(std::optional<SyncLink> snapshot) {
    timeline_.last_base_number = std::max(timeline_.last_base_number + 1, wall_ms());
    const ObjectName name = ObjectName::base(timeline_.number, timeline_.last_base_number);
    log_notice("Taking snapshot {} of {}", name.text(), address_.text());
    base_ = PendingBase{name, timeline_.last_log + 1, timeline_.tail.end_offset};
    base_->transfer =
        std::make_unique<BaseTransfer>(context_, name, address_, timeline_.tail.replication_id, std::move(snapshot));
}

Status Recorder::poll() {
    if (!base_) return {};
    base_->has_begun = base_->transfer->has_begun();
    if (!base_->uploaded && base_->transfer->has_ended()) {
        Result<Header> result = base_->transfer->take_result();
        // With repl-diskless-sync no, Redis can hand out a snapshot that it began earlier for a replica.
        if (result && result->end_offset < base_->first_offset) result = Error{"the server reused an older snapshot"};
        if (!result) {
            log_warning("Snapshot {} failed: {}. Retrying in {} s", base_->name.text(),
                        single_line(result.error().text()), retry_delay_ms_ / 1000);
            retry_ms_ = steady_ms() + retry_delay_ms_;
            retry_delay_ms_ = std::min<std::int64_t>(retry_delay_ms_ * 4, 600'000);
            base_.reset();
            return {};
        }
        base_->uploaded = *std::move(result);
    }
    return timeline_.tail.end_ms >= base_->time ? close_base() : Status{};
}

// Does nothing unless the invariant allows it.
Status Recorder::close_base() {
    if (!base_ || !base_->uploaded || base_->time == 0) return {};
    if (timeline_.last_log < base_->first_log || timeline_.tail.end_offset < base_->uploaded->end_offset) return {};
    KEEL_TRY(TempFile empty, TempFile::create(context_.options.spool_directory));
    Base base{base_->name, *base_->uploaded};
    base.header.timeline_id = timeline_.tail.timeline_id;
    base.header.first_log = base_->first_log;
    base.header.end_ms = base_->time;
    const auto on_uploaded = [uploads = timeline_.uploads, base] {
        uploads->has_base = true;
        log_notice("Snapshot {} is complete: {} at {}", base.name.text(),
                   human_bytes(static_cast<std::uint64_t>(base.header.bytes)), time_text(base.header.end_ms));
    };
    context_.logs.submit({base.name, base.header, std::move(empty), on_uploaded});
    writer_.set_last_base(base.name.number);
    note_change(base.header.end_ms);
    timeline_.base = std::move(base);
    timeline_.uploads->is_base_requested = false;
    base_.reset();
    retry_delay_ms_ = 1000;
    return {};
}

Status Recorder::finish() {
    KEEL_TRY(writer_.finish());
    KEEL_TRY(poll());
    return close_base();
}

}  // namespace keel::backup
