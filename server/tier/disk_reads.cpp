// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/disk_reads.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel::tier {

namespace {
constexpr std::size_t kMaxReadThreads = 16;
constexpr std::size_t kLoggedKeyBytes = 128;
}  // namespace

void log_unreadable_record(const LogFile& file, cold::View value, Bytes key, const Error& cause) {
    log_warning(
        "Can't read the value of key {} from {} at offset {}: {}. Check the disk. Delete the key, or fail over to a "
        "replica",
        user_data(quoted(key.substr(0, kLoggedKeyBytes))), file.path(), value.location().offset, cause.text());
}

void log_overdue_read(const LogFile& file) {
    log_warning(
        "A read of {} has taken more than {} ms (`tier-timeout`). Until it returns, requests for values on disk fail, "
        "and replicated commands and AOF replay wait. Check the disk, or fail over to a replica",
        file.path(), file.timeout_ms.load());
}

DiskReads::Read::Read(DiskReads& reads, cold::View value, Bytes name)
    : owner(reads), record(value), key(name.substr(0, kLoggedKeyBytes)), started_us(reads.shared_.clock.steady_us()) {
    owner.reserved_bytes_ += reserved_bytes();
}

DiskReads::Read::~Read() {
    KEEL_CHECK(owner.reserved_bytes_ >= reserved_bytes() && owner.buffer_bytes_ >= buffer_bytes);
    owner.by_offset_.erase(record.location().offset);
    owner.reserved_bytes_ -= reserved_bytes();
    owner.buffer_bytes_ -= buffer_bytes;
    // Invariant 3. A weak_ptr keeps the memory of its Read, and nothing leaves the queue while the disk hangs.
    if (owner.queued_.size() > 2 * owner.by_offset_.size() + ReadRing::kDepth)
        std::erase_if(owner.queued_, [](const std::weak_ptr<Read>& read) { return read.expired(); });
}

std::shared_ptr<const KeyLoad> DiskReads::start(cold::View value, Bytes key) { return find_or_queue(value, key); }

std::shared_ptr<DiskReads::Read> DiskReads::find_or_queue(cold::View value, Bytes key) {
    std::weak_ptr<Read>& known = by_offset_[value.location().offset];
    if (std::shared_ptr<Read> read = known.lock()) {
        KEEL_CHECK(read->is_done || read->status.has_value() != is_overdue_);  // invariant 2
        return read;
    }
    auto read = std::make_shared<Read>(*this, value, key);
    if (is_overdue_) read->status = cold::read_error(kDiskTimeout);
    known = read;
    queued_.push_back(read);
    return read;
}

Result<cold::Ref> DiskReads::get(cold::View value, Bytes key, bool may_time_out) {
    if (const auto found = by_offset_.find(value.location().offset); found != by_offset_.end()) {
        const std::shared_ptr<Read> read = found->second.lock();
        if (read->is_done && !read->status) return read->status.error();
        if (read->is_done) return read->blob;
    }
    if (may_time_out) return get_with_timeout(value, key);
    ++shared_.counters.blocking_reads;
    const std::int64_t started_us = shared_.clock.steady_us();
    Extent extent{value.location()};
    const int error = shared_.storage->file.read(extent);
    return decode(extent, error, value, key, started_us);
}

Result<cold::Ref> DiskReads::get_with_timeout(cold::View value, Bytes key) {
    if (!by_offset_.empty()) shared_.wake();  // the event loop must see the other results that are taken here
    if (is_overdue_) take_results();          // the disk may have responded during this command
    if (is_overdue_) return cold::read_error(kDiskTimeout);
    ++shared_.counters.blocking_reads;
    const std::shared_ptr<Read> read = find_or_queue(value, key);
    queued_.push_front(read);  // all clients wait for this one
    while (!read->is_done && read->status) wait_briefly();
    if (!read->status) return read->status.error();
    return read->blob;
}

void DiskReads::wait_for(const KeyLoad& load) {
    if (!load.is_done) ++shared_.counters.blocking_reads;
    while (!load.is_done) wait_briefly();
}

void DiskReads::wait_briefly() {
    submit_queued();
    if (ring_.in_progress() != 0)
        ring_.wait(JobSignal::kMaxWaitMs);
    else
        shared_.job_signal.wait();
    take_results();
    check_timeout();
}

void DiskReads::check_timeout() {
    const LogFile& file = shared_.storage->file;
    const std::int64_t now_us = shared_.clock.steady_us();
    bool is_overdue = file.abandoned_reads != 0;
    for (const auto& running : running_) {
        if (running.second->timer.exceeds(file.timeout_ms, now_us / 1000)) is_overdue = true;
    }
    if (std::exchange(is_overdue_, is_overdue) == is_overdue) return;
    for (const auto& known : by_offset_) {
        const std::shared_ptr<Read> read = known.second.lock();
        if (!read->is_done) read->status = is_overdue ? Status{cold::read_error(kDiskTimeout)} : Status{};
    }
    if (!is_overdue) return;
    ++shared_.counters.errors;
    if (timeout_warnings_.allows(now_us)) log_overdue_read(file);
}

bool DiskReads::take_results() {
    const std::size_t before = running_.size();
    if (running_.size() != ring_.in_progress()) {
        for (const auto& thread : threads_) thread->run_completions();
    }
    ring_.take_completions([this](std::uint64_t offset, std::int64_t bytes) {
        Read& read = *running_.at(offset);
        if (std::cmp_equal(bytes, read.extent.size()))
            complete(read, 0);
        else
            read_on_thread(read);
    });
    if (is_overdue_) check_timeout();
    return running_.size() != before;
}

void DiskReads::submit_queued() {
    while (has_unsubmitted()) {
        const std::shared_ptr<Read> read = queued_.front().lock();
        queued_.pop_front();
        // A blocking read is queued twice.
        if (read && !read->is_done && !running_.contains(read->record.location().offset)) submit(read);
    }
    ring_.submit();
}

void DiskReads::submit(const std::shared_ptr<Read>& read) {
    const cold::Location location = read->record.location();
    KEEL_CHECK(!read->is_done && running_.size() < ReadRing::kDepth);
    KEEL_DCHECK(by_offset_.at(location.offset).lock() == read && !running_.contains(location.offset));  // invariant 1
    read->timer = WaitTimer{shared_.clock.steady_us() / 1000};
    read->extent = Extent{location};
    buffer_bytes_ += read->buffer_bytes = read->extent.memory_bytes();
    running_.emplace(location.offset, read);
    if (ring_.is_usable() && read->extent.size() <= cold::kSegmentBytes)
        ring_.add(read->extent, location.offset);
    else
        read_on_thread(*read);
}

void DiskReads::read_on_thread(Read& read) {
    const auto job = [&file = shared_.storage->file, &read] { return file.read(read.extent); };
    if (Background* const thread = least_busy_thread())
        return thread->submit(job, [this, &read](int error) { complete(read, error); });
    ++shared_.counters.blocking_reads;
    complete(read, job());
}

// Null if the system has no thread to give.
Background* DiskReads::least_busy_thread() {
    Background* best = nullptr;
    std::size_t fewest = 0;
    for (const auto& thread : threads_) {
        const std::size_t pending = thread->pending();
        if (pending == 0) return thread.get();
        if (best != nullptr && pending >= fewest) continue;
        best = thread.get();
        fewest = pending;
    }
    if (threads_.size() == kMaxReadThreads) return best;
    auto added = std::make_unique<Background>(shared_.wake, "tier_read");
    return added->started() ? threads_.emplace_back(std::move(added)).get() : best;
}

void DiskReads::complete(Read& read, int error) {
    KEEL_CHECK(!read.is_done);  // invariant 1
    KEEL_DCHECK(running_.at(read.record.location().offset).get() == &read);
    Result<cold::Ref> blob = decode(std::exchange(read.extent, {}), error, read.record, read.key, read.started_us);
    read.status = {};
    if (blob)
        read.blob = *std::move(blob);
    else
        read.status = std::move(blob).error();
    read.is_done = true;
    buffer_bytes_ -= std::exchange(read.buffer_bytes, read.status ? read.reserved_bytes() : 0);
    buffer_bytes_ += read.buffer_bytes;
    running_.erase(read.record.location().offset);
}

Result<cold::Ref> DiskReads::decode(const Extent& extent, int error, cold::View value, Bytes key,
                                    std::int64_t started_us) {
    const std::int64_t now_us = shared_.clock.steady_us();
    ++shared_.counters.reads;
    shared_.counters.read_us += static_cast<std::uint64_t>(now_us - started_us);
    const Result<Bytes> envelope = LogFile::envelope_in(extent, error, value.location());
    if (envelope) return cold::Ref::in_memory(*envelope, value.traits());
    ++shared_.counters.errors;
    if (warnings_.allows(now_us)) log_unreadable_record(shared_.storage->file, value, key, envelope.error());
    return cold::read_error(envelope.error());
}

}  // namespace keel::tier
