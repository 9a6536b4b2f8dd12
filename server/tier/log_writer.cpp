// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/log_writer.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "persistence/tier/record.h"
#include "protocol/base/check.h"

namespace keel::tier {

namespace {

constexpr std::uint32_t kMaxWriteBytes = std::uint32_t{1} << 20;
constexpr std::size_t kMaxWriteRecords = 512;  // the event loop updates their entries at once
constexpr std::int64_t kWriteRetryUs = 1'000'000;
constexpr unsigned kImmediateAttempts = 3;  // so that a transient error evicts nothing

Record record_of(const PendingValue& value, std::uint64_t offset = 0) {
    return {value.db->id, value.key, value.blob.envelope(), offset};
}

void encode_all(std::span<const PendingValue> values, const Extent& extent) {
    std::size_t at = 0;
    for (const PendingValue& value : values) {
        const Record record = record_of(value, extent.offset() + at);
        encode_record(record, extent.data() + at);
        at += record.location().bytes;
    }
    std::fill(extent.data() + at, extent.data() + extent.size(), '\0');
}

}  // namespace

void LogWriter::add(PendingValue value) {
    KEEL_CHECK(!value.blob.is_on_disk());  // invariant 1
    bytes_of_kind(value) += value.bytes();
    queued_.push_back(std::move(value));
}

void LogWriter::work() {
    if (!writing_.empty()) return;
    lacks_space_ = false;
    for (; !queued_.empty() && !queued_.front().blob.is_shared(); queued_.pop_front())
        bytes_of_kind(queued_.front()) -= queued_.front().bytes();
    if (is_failing_ && retry_us_ != 0) return;
    if (queued_.empty()) {
        KEEL_CHECK(cooled_bytes_ == 0 && relocated_bytes_ == 0);  // invariant 2: no blob was lost
        is_failing_ = false;
    } else if (const auto space = segments_.find_space(record_of(queued_.front()).location().bytes)) {
        start_write(*space);
    } else {
        lacks_space_ = true;
        is_failing_ = false;  // so that compaction may make space for the retry
    }
}

void LogWriter::start_write(cold::Location space) {
    KEEL_CHECK(writing_.empty());  // one write at a time
    std::uint32_t bytes = 0;
    for (; !queued_.empty() && writing_.size() < kMaxWriteRecords && bytes < kMaxWriteBytes; queued_.pop_front()) {
        const std::uint32_t more = record_of(queued_.front()).location().bytes;
        if (bytes + more > space.bytes) break;
        bytes += more;
        writing_.push_back(std::move(queued_.front()));
    }
    KEEL_CHECK(!writing_.empty());  // a record fits in a segment
    extent_ = Extent{{space.offset, bytes}};
    thread_.submit(
        [this] {
            encode_all(writing_, extent_);
            const CallTimer::Scope call{timer_};
            return shared_.storage->file.write(extent_);
        },
        [this](int error) {
            error == 0 ? on_written() : on_failed(error);
            writing_.clear();
            extent_ = {};
        });
}

void LogWriter::on_written() {
    CodecSet codecs;
    std::uint64_t offset = extent_.offset();
    for (const PendingValue& value : writing_) value.db->table().prefetch_line(value.hash);
    for (const PendingValue& value : writing_) {
        const cold::Location location = record_of(value, offset).location();
        offset = location.end();
        if (value.replace_with(cold::Ref::on_disk(location, value.blob.size_class()))) codecs.set(value.blob.codec());
        bytes_of_kind(value) -= value.bytes();
    }
    KEEL_CHECK(offset <= extent_.offset() + extent_.size());  // invariant 1: each record was written
    segments_.commit(extent_.offset() + extent_.size(), codecs);
    shared_.counters.written_bytes += extent_.size();
    failures_in_a_row_ = 0;
    is_failing_ = false;
}

void LogWriter::on_failed(int error) {
    queued_.insert(queued_.begin(), std::move_iterator{writing_.begin()}, std::move_iterator{writing_.end()});
    segments_.abandon_open();
    const std::int64_t now_us = shared_.clock.steady_us();
    retry_us_ = now_us + kWriteRetryUs;
    const bool is_full = error == ENOSPC || error == EDQUOT || error == EFBIG;
    is_failing_ = !is_full && ++failures_in_a_row_ >= kImmediateAttempts;
    if (is_full) available_segments_ = segments_.allocated();
    apply_size_limit();
    ++shared_.counters.errors;
    if (!warnings_.allows(now_us)) return;
    log_warning("Can't write to {}: {}. The values stay in memory. If this lasts, maxmemory-policy applies. {}",
                shared_.storage->file.path(), std::generic_category().message(error),
                !is_full ? "Check the disk" : "Free disk space, or lower tier-max-size");
}

void LogWriter::apply_size_limit() {
    const auto configured = static_cast<std::uint32_t>(shared_.settings.tier.max_disk_bytes / cold::kSegmentBytes);
    segments_.set_limit(std::min(configured, available_segments_.value_or(configured)));
}

void LogWriter::cron() {
    constexpr int kMaxDiscards = 32;
    if (shared_.clock.steady_us() >= retry_us_) {
        retry_us_ = 0;
        available_segments_.reset();
        apply_size_limit();
    }
    if (writing_.empty() && queued_.empty()) segments_.seal_if_dead();
    if (thread_.pending() > 1) return;
    for (int i = 0; i < kMaxDiscards; ++i) {
        const std::optional<std::uint32_t> segment = segments_.take_surplus();
        if (!segment) break;
        // On the same thread, so that it precedes the next write to that segment.
        thread_.submit([this, index = *segment] {
            const CallTimer::Scope call{timer_};
            shared_.storage->file.discard(index);
        });
    }
}

}  // namespace keel::tier
