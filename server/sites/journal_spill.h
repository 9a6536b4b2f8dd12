// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the journal within site-journal-memory, on primaries and replicas. The thread `site_journal`, which starts on
// demand, compresses and writes the oldest chunks, and reads them again for links.
//
//     work() ─ a batch of chunks ─> thread: SpillFiles::write ─> event loop: Journal::set_spilled
//
// After encryption was enabled, the thread also copies the plain chunks, whenever there is nothing to spill.
//
// Invariants:
//   1. The spilled chunks are the first ones of the journal.
//   2. A chunk stays in memory until it has been written. At most one batch is in progress.
//   3. A job refers to no Site, which can be replaced at any time.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "server/sites/local_site.h"
#include "server/sites/spill_files.h"

namespace keel::sites {

class JournalSpill {
  public:
    JournalSpill(const Dependencies& deps, const LocalSite& site);
    ~JournalSpill();
    JournalSpill(const JournalSpill&) = delete;
    JournalSpill& operator=(const JournalSpill&) = delete;

    // Starts the next batch, if one is needed.
    void work();
    // The same while a file is being loaded. Blocks while is_behind(), unless writing fails.
    void keep_up();
    // The journal is well above site-journal-memory. A bulk transfer should pause.
    [[nodiscard]] bool is_behind() const;
    // SITEFULL if it is behind because writing fails.
    [[nodiscard]] Status check_capacity() const;

    // `done` gets the compressed chunk later, on the event loop.
    void read(std::shared_ptr<const SpilledChunk> chunk, std::function<void(Result<std::string>&&)> done);

    // Of the records that are about to move to disk. At most `maxmemory`, because the disk may hang.
    [[nodiscard]] std::uint64_t pending_bytes() const;
    // An upper estimate of the thread's memory for the current batch, apart from the journal.
    [[nodiscard]] std::uint64_t buffer_bytes() const;
    [[nodiscard]] std::uint64_t disk_bytes() const { return files_.disk_bytes(); }
    // Why chunks cannot be written now; empty if they can.
    [[nodiscard]] Bytes last_error() const { return write_error_; }

  private:
    struct Batch {
        std::vector<Chunk> chunks;
        Status status{};
    };

    struct ChunkCopy {
        std::uint64_t position;
        std::shared_ptr<const SpilledChunk> plain;
        std::shared_ptr<const SpilledChunk> encrypted{};
    };

    void spill_excess();
    [[nodiscard]] std::uint64_t excess_bytes() const;
    [[nodiscard]] Batch next_batch() const;
    Status start_thread();
    void finish_batch(Batch batch);
    void encrypt_plain_chunks();
    [[nodiscard]] std::vector<ChunkCopy> next_plain_chunks();
    void finish_copies(const std::vector<ChunkCopy>& copies, const Status& status);

    const Dependencies& deps_;
    const LocalSite& site_;
    SpillFiles files_;
    bool is_writing_ = false;
    std::uint64_t batch_begin_ = 0;  // in the journal
    std::uint64_t batch_end_ = 0;
    std::uint64_t largest_chunk_bytes_ = 0;  // of the batch; 0 without one
    std::int64_t retry_us_ = 0;
    std::string write_error_;
    std::string logged_read_error_;
    std::uint64_t copy_position_ = 0;  // where the search for plain chunks continues
    std::int64_t next_copy_us_ = 0;
    std::string logged_copy_error_;
    std::unique_ptr<Background> thread_;  // after what it uses
};

}  // namespace keel::sites
