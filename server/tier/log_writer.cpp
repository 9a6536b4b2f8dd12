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

Record record_of(const PendingValue& value, std::uint64_t offset, bool is_encrypted) {
    return {value.db->id, value.key, value.blob.envelope(), offset, is_encrypted};
}

// Without the overhead of encryption, which may be enabled while the value is queued.
std::uint64_t plain_record_bytes(const PendingValue& value) { return record_of(value, 0, false).location().bytes; }

bool needs_run(const PendingValue& value) { return plain_record_bytes(value) > kMaxSharedRecordBytes; }

void encode_all(std::span<const PendingValue> values, const Extent& extent, bool is_encrypted) {
    std::size_t at = 0;
    for (const PendingValue& value : values) {
        const Record record = record_of(value, extent.offset() + at, is_encrypted);
        encode_record(record, extent.data() + at);
        at += record.location().bytes;
    }
    std::fill(extent.data() + at, extent.data() + extent.size(), '\0');
}

}  // namespace

std::uint64_t LogWriter::record_bytes(const PendingValue& value) const {
    return record_of(value, 0, segments_.is_encrypted()).location().bytes;
}

// The allocator rounds a large blob up by as much as a quarter, which must not count against maxmemory either.
std::uint64_t LogWriter::buffer_bytes() const {
    return extent_.memory_bytes() + relocated_bytes_ + allocation_bytes(relocated_run_bytes_);
}

std::uint64_t& LogWriter::bytes_of_kind(const PendingValue& value) {
    if (!value.is_relocated) return cooled_bytes_;
    return needs_run(value) ? relocated_run_bytes_ : relocated_bytes_;
}

void LogWriter::add(PendingValue value) {
    KEEL_CHECK(!value.blob.is_on_disk());  // invariant 1
    bytes_of_kind(value) += value.bytes();
    (needs_run(value) ? queued_runs_ : queued_).push_back(std::move(value));
}

void LogWriter::work() {
    if (!writing_.empty()) return;
    segments_.set_encrypted(ScratchPolicy::is_encrypted());
    lacks_space_ = false;
    drop_unwanted();
    if (is_failing_ && retry_us_ != 0) return;
    if (queued_.empty() && queued_runs_.empty()) {
        KEEL_CHECK(cooled_bytes_ == 0 && relocated_bytes() == 0);  // invariant 2: no blob was lost
        is_failing_ = false;
        return;
    }
    if (!queued_runs_.empty() && start_run()) return;
    if (!queued_.empty()) {
        while (const auto dead = segments_.take_dead_run()) discard(*dead);
        if (const auto space = segments_.find_space(record_bytes(queued_.front()))) return start_batch(*space);
    }
    lacks_space_ = true;
    is_failing_ = false;  // so that compaction may make space for the retry
}

void LogWriter::drop_unwanted() {
    for (std::deque<PendingValue>* const queue : {&queued_, &queued_runs_}) {
        for (; !queue->empty(); queue->pop_front()) {
            const PendingValue& first = queue->front();
            if (first.blob.is_shared() && (first.is_relocated || segments_.has_capacity_for(plain_record_bytes(first))))
                break;
            bytes_of_kind(first) -= first.bytes();
        }
    }
    segments_.set_waiting_run(queued_runs_.empty() ? 0 : record_bytes(queued_runs_.front()));
}

// False if there is no space.
bool LogWriter::start_run() {
    const std::uint64_t bytes = record_bytes(queued_runs_.front());
    discard_surplus();
    const std::optional<std::uint64_t> offset = segments_.allocate_run(bytes, queued_runs_.front().blob.codec());
    if (!offset) return false;
    segments_.set_waiting_run(0);
    run_ = cold::Ref::on_disk({*offset, bytes}, 0);
    writing_.push_back(std::move(queued_runs_.front()));
    queued_runs_.pop_front();
    start_write({*offset, bytes}, round_up_to_block(bytes));
    return true;
}

void LogWriter::start_batch(cold::Location space) {
    std::uint64_t bytes = 0;
    for (; !queued_.empty() && writing_.size() < kMaxWriteRecords && bytes < kMaxWriteBytes; queued_.pop_front()) {
        const std::uint64_t more = record_bytes(queued_.front());
        if (bytes + more > space.bytes) break;
        bytes += more;
        writing_.push_back(std::move(queued_.front()));
    }
    KEEL_CHECK(!writing_.empty());  // a record fits in a segment
    start_write({space.offset, bytes}, space.offset % cold::kSegmentBytes == 0 ? cold::kSegmentBytes : 0);
}

void LogWriter::start_write(cold::Location part, std::uint64_t reserved_bytes) {
    // Invariant 4. Only the first write to a segment reserves space.
    for (std::uint64_t at = 0; segments_.is_encrypted() && at < reserved_bytes; at += cold::kSegmentBytes)
        erase_plaintext(cold::Location{part.offset + at, 0}.segment());
    update_plain_mark();
    extent_ = Extent{part};
    thread_.submit(
        [this, reserved_bytes, is_encrypted = segments_.is_encrypted()] {
            encode_all(writing_, extent_, is_encrypted);
            const CallTimer::Scope call{timer_};
            return shared_.storage->file.write(extent_, reserved_bytes, timer_);
        },
        [this](int error) {
            error == 0 ? on_written() : on_failed(error);
            release_buffers();
        });
}

// Returning much memory to the system takes time, so the thread does that.
void LogWriter::release_buffers() {
    if (extent_.size() > cold::kSegmentBytes) {
        // Also if it is shared: lazy freeing may drop the other reference first.
        const bool has_blob = writing_.front().blob != cold::View{};
        UncountedBytes memory{extent_.memory_bytes()};
        UncountedBytes blob_memory{has_blob ? writing_.front().blob.stored_bytes() : 0};
        thread_.submit([memory = std::move(memory), blob_memory = std::move(blob_memory), extent = std::move(extent_),
                        blob = std::move(writing_.front().blob)]() mutable {
            extent = {};
            blob = {};
        });
    }
    writing_.clear();
    extent_ = {};
    run_ = {};
}

void LogWriter::on_written() {
    CodecSet codecs;
    std::uint64_t offset = extent_.offset();
    for (const PendingValue& value : writing_) value.db->table().prefetch_line(value.hash);
    for (const PendingValue& value : writing_) {
        const cold::Location location = record_of(value, offset, segments_.is_encrypted()).location();
        offset = location.end();
        if (value.replace_with(cold::Ref::on_disk(location, value.blob.traits()))) codecs.set(value.blob.codec());
        bytes_of_kind(value) -= value.bytes();
    }
    KEEL_CHECK(offset <= extent_.offset() + extent_.size());  // invariant 1: each record was written
    if (!run_.is_on_disk()) segments_.commit(extent_.offset() + extent_.size(), codecs);
    shared_.counters.written_bytes += extent_.size();
    failures_in_a_row_ = 0;
    is_failing_ = false;
}

void LogWriter::on_failed(int error) {
    std::deque<PendingValue>& queue = run_.is_on_disk() ? queued_runs_ : queued_;
    queue.insert(queue.begin(), std::move_iterator{writing_.begin()}, std::move_iterator{writing_.end()});
    if (run_.is_on_disk()) {
        const std::uint32_t first = std::exchange(run_, {}).location().segment();
        discard(segments_.release_run(first));
    } else {
        segments_.abandon_open();
    }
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
    if (shared_.clock.steady_us() >= retry_us_) {
        retry_us_ = 0;
        available_segments_.reset();
        apply_size_limit();
    }
    if (writing_.empty() && queued_.empty()) segments_.seal_if_dead();
    if (thread_.pending() > 1) return;
    discard_surplus();
    if (!segments_.is_encrypted() || !segments_.has_plaintext()) return;
    constexpr std::size_t kMaxErased = 32;  // writes wait behind them
    for (const std::uint32_t segment : segments_.find_unused_plaintext(kMaxErased)) erase_plaintext(segment);
}

void LogWriter::discard_surplus() {
    constexpr int kMaxDiscards = 32;  // unless a run needs the space
    while (const auto dead = segments_.take_dead_run()) discard(*dead);
    for (int i = 0; i < kMaxDiscards || !queued_runs_.empty(); ++i) {
        const std::optional<std::uint32_t> segment = segments_.take_surplus();
        if (!segment) break;
        discard({std::uint64_t{*segment} * cold::kSegmentBytes, cold::kSegmentBytes});
    }
}

// On the same thread, so that it precedes the next write to that part.
void LogWriter::discard(cold::Location part) {
    thread_.submit([this, part] {
        const CallTimer::Scope call{timer_};
        shared_.storage->file.discard(part);
    });
}

// The segment counts as erased at once, because a plain write may be queued behind this job.
void LogWriter::erase_plaintext(std::uint32_t segment) {
    if (!segments_.has_plaintext(segment)) return;
    segments_.set_plaintext(segment, false);
    ++erasing_segments_;
    thread_.submit(
        [this, segment] {
            const CallTimer::Scope call{timer_};
            const cold::Location part{std::uint64_t{segment} * cold::kSegmentBytes, cold::kSegmentBytes};
            return shared_.storage->file.erase(part, timer_);
        },
        [this, segment](int error) { on_erased(segment, error); });
}

void LogWriter::on_erased(std::uint32_t segment, int error) {
    --erasing_segments_;
    if (error == 0) return update_plain_mark();
    segments_.set_plaintext(segment, true);
    ++shared_.counters.errors;
    if (!warnings_.allows(shared_.clock.steady_us())) return;
    log_warning("Can't erase unencrypted values from {}: {}. Retrying. Check the disk", shared_.storage->file.path(),
                std::generic_category().message(error));
}

void LogWriter::update_plain_mark() {
    plain_mark_ = ScratchPolicy::PlainMark{segments_.has_plaintext() || erasing_segments_ != 0};
}

}  // namespace keel::tier
