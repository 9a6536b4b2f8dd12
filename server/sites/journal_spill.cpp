// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/journal_spill.h"

#include <fmt/core.h>

#include "conf/settings/memory.h"
#include "conf/settings/process.h"
#include "conf/settings/sites.h"
#include "datatypes/encodings/used_memory.h"
#include "persistence/file_system.h"
#include "persistence/temp_file.h"
#include "protocol/base/background.h"
#include "protocol/base/log.h"
#include "server/net/poller.h"

namespace keel::sites {

namespace {

constexpr std::int64_t kCopyPauseUs = 1'000'000;

// Stops at the first error.
Status spill_chunks(SpillFiles& files, const std::string& directory, std::vector<Chunk>& chunks) {
    for (Chunk& chunk : chunks) {
        KEEL_TRY(chunk.spilled,
                 chunk.frame ? files.write_frame(directory, *chunk.frame) : files.write(directory, *chunk.bytes));
    }
    return {};
}

}  // namespace

JournalSpill::JournalSpill(const Dependencies& deps, const LocalSite& site)
    : deps_(deps), site_(site), files_([this](std::unique_ptr<TempFile> file) {
          if (thread_) thread_->submit([closed = std::move(file)]() mutable { closed.reset(); });
      }) {}

// The completions that the thread drops can hold segments, which must not be submitted to it then.
JournalSpill::~JournalSpill() { thread_.reset(); }

std::uint64_t JournalSpill::excess_bytes() const {
    const std::uint64_t bytes = site_.get() == nullptr ? 0 : site_->journal().memory_bytes();
    std::uint64_t limit = deps_.settings.sites.journal_memory_bytes;
    // The journal yields before keys are evicted or writes refused.
    if (const std::uint64_t max_bytes = deps_.settings.memory.max_bytes;
        max_bytes != 0 && bytes > Journal::kChunkBytes) {
        const std::uint64_t used = used_memory();
        const std::uint64_t others = used - std::min(used, bytes);
        limit = std::min(limit, (max_bytes - std::min(max_bytes, others)) / 4);
    }
    // With less, the heartbeats of an idle group would spill, and keep the last segment open.
    return bytes - std::min(bytes, std::max<std::uint64_t>(limit, Journal::kChunkBytes));
}

std::uint64_t JournalSpill::pending_bytes() const {
    return write_error_.empty() ? std::min(excess_bytes(), deps_.settings.memory.max_bytes) : 0;
}

// The output of the compression, and the chunks that the journal has dropped meanwhile.
std::uint64_t JournalSpill::buffer_bytes() const {
    if (largest_chunk_bytes_ == 0) return 0;
    return largest_chunk_bytes_ + std::clamp(site_->journal().begin(), batch_begin_, batch_end_) - batch_begin_;
}

bool JournalSpill::is_behind() const {
    constexpr std::uint64_t kMinMarginBytes = std::uint64_t{1} << 20;
    if (excess_bytes() <= std::max(kMinMarginBytes, deps_.settings.sites.journal_memory_bytes)) return false;
    // The open chunk cannot be written, and may be one large record.
    return site_->journal().memory_bytes() != site_->journal().end() - site_->journal().chunks().back().begin;
}

Status JournalSpill::check_capacity() const {
    if (write_error_.empty() || !is_behind()) return {};
    return Error{"SITEFULL the journal exceeds site-journal-memory, and cannot be written to disk: " + write_error_};
}

void JournalSpill::work() {
    if (!is_writing_) spill_excess();
    if (ScratchPolicy::is_encrypted() && !is_writing_ && files_.has_plain_chunks()) encrypt_plain_chunks();
}

void JournalSpill::spill_excess() {
    if (excess_bytes() == 0) return write_error_.clear();
    if (deps_.clock.steady_us() < retry_us_) return;
    Batch next = next_batch();
    if (next.chunks.empty()) return;
    next.status = start_thread();
    if (!next.status) return finish_batch(std::move(next));
    batch_begin_ = next.chunks.front().begin;
    batch_end_ = next.chunks.back().end;
    for (const Chunk& chunk : next.chunks)
        largest_chunk_bytes_ = std::max(largest_chunk_bytes_, chunk.end - chunk.begin);
    is_writing_ = true;
    thread_->submit(
        [&files = files_, directory = deps_.settings.process.directory, batch = std::move(next)]() mutable {
            batch.status = spill_chunks(files, directory, batch.chunks);
            return std::move(batch);
        },
        [this](Batch written) { finish_batch(std::move(written)); });
}

void JournalSpill::keep_up() {
    if (is_writing_) thread_->run_completions();
    for (work(); is_writing_ && is_behind(); work()) thread_->drain();
}

JournalSpill::Batch JournalSpill::next_batch() const {
    constexpr std::size_t kMaxChunks = 256;  // reads wait behind a batch
    const Journal& journal = site_->journal();
    const std::uint64_t begin = journal.end() - journal.memory_bytes();  // invariant 1
    const std::uint64_t end = begin + excess_bytes();
    Batch batch;
    for (std::uint64_t position = begin; position < end && batch.chunks.size() < kMaxChunks;) {
        const Chunk& chunk = *journal.chunk_at(position);
        KEEL_CHECK(chunk.begin == position && chunk.bytes != nullptr);
        if (journal.is_open(chunk)) break;
        position = batch.chunks.emplace_back(chunk).end;
    }
    return batch;
}

Status JournalSpill::start_thread() {
    if (thread_) return {};
    const auto wake = [this] { deps_.poller.post([this] { thread_->run_completions(); }); };
    auto thread = std::make_unique<Background>(wake, "site_journal");
    if (!thread->started()) return Error{thread->started().error()};
    thread_ = std::move(thread);
    return {};
}

void JournalSpill::finish_batch(Batch batch) {
    constexpr std::int64_t kRetryUs = 250'000;
    is_writing_ = false;
    largest_chunk_bytes_ = 0;
    for (Chunk& written : batch.chunks) {
        const Chunk* const chunk = site_.get() == nullptr ? nullptr : site_->journal().chunk_at(written.begin);
        // Other bytes mean that the chunk was dropped, or the Site replaced.
        if (written.spilled != nullptr && chunk != nullptr && chunk->bytes == written.bytes)
            site_->journal().set_spilled(written.begin, std::move(written.spilled));
    }
    if (batch.status) {
        if (!write_error_.empty()) log_notice("The site's journal can be written to disk again");
        return write_error_.clear();
    }
    if (write_error_.empty()) {
        log_warning(
            "Cannot move the site's journal to disk: {}. Retrying. Until that is fixed, it stays in memory, and writes "
            "to shared keys are refused at twice site-journal-memory",
            batch.status.error().text());
    }
    write_error_ = io_reason(batch.status.error());
    retry_us_ = deps_.clock.steady_us() + kRetryUs;
}

void JournalSpill::encrypt_plain_chunks() {
    if (site_.get() == nullptr || !write_error_.empty() || deps_.clock.steady_us() < next_copy_us_) return;
    const auto copies = std::make_shared<std::vector<ChunkCopy>>(next_plain_chunks());
    if (copies->empty()) return;
    is_writing_ = true;
    thread_->submit(
        [&files = files_, directory = deps_.settings.process.directory, copies]() -> Status {
            for (ChunkCopy& copy : *copies) {
                KEEL_TRY(copy.encrypted, files.copy(directory, *copy.plain));
            }
            return {};
        },
        [this, copies](const Status& status) { finish_copies(*copies, status); });
}

// It pauses after each pass: the plain chunks that remain may belong only to a snapshot.
std::vector<JournalSpill::ChunkCopy> JournalSpill::next_plain_chunks() {
    constexpr std::size_t kMaxChunks = 32;  // spilling and reads wait behind them
    constexpr int kMaxSearched = 1024;
    std::vector<ChunkCopy> copies;
    for (int searched = 0; searched < kMaxSearched && copies.size() < kMaxChunks; ++searched) {
        const Chunk* const chunk = site_->journal().chunk_at(copy_position_);
        if (chunk == nullptr || chunk->spilled == nullptr) {  // invariant 1
            copy_position_ = 0;
            next_copy_us_ = deps_.clock.steady_us() + kCopyPauseUs;
            break;
        }
        if (SpillFiles::is_plain(*chunk->spilled)) copies.push_back({chunk->begin, chunk->spilled});
        copy_position_ = chunk->end;
    }
    return copies;
}

void JournalSpill::finish_copies(const std::vector<ChunkCopy>& copies, const Status& status) {
    is_writing_ = false;
    for (const ChunkCopy& copy : copies) {
        const Chunk* const chunk = site_.get() == nullptr ? nullptr : site_->journal().chunk_at(copy.position);
        if (copy.encrypted != nullptr && chunk != nullptr && chunk->spilled == copy.plain)
            site_->journal().set_spilled(copy.position, copy.encrypted);
    }
    if (status) return;
    next_copy_us_ = deps_.clock.steady_us() + kCopyPauseUs;
    if (logged_copy_error_ == status.error().text()) return;
    logged_copy_error_ = status.error().text();
    log_warning("Cannot encrypt the site's journal on disk: {}. Retrying", logged_copy_error_);
}

void JournalSpill::read(std::shared_ptr<const SpilledChunk> chunk, std::function<void(Result<std::string>&&)> done) {
    thread_->submit([chunk = std::move(chunk)] { return chunk->read_compressed(); },
                    [this, done = std::move(done)](Result<std::string>&& records) {
                        if (!records && logged_read_error_ != records.error().text()) {
                            logged_read_error_ = records.error().text();
                            log_warning("Stopping a link to another site: {}", logged_read_error_);
                        }
                        done(std::move(records));
                    });
}

}  // namespace keel::sites
