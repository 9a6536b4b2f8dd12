// SPDX-License-Identifier: BSD-3-Clause
//
// The records that some site may still lack, in the order in which this site has got them. That order is causal.
//
//     begin  | spilled chunk | spilled chunk | chunk | chunk | open chunk |  end
//
// A position counts bytes since the journal was created or loaded, and has no meaning on another server.
//
// Invariants:
//   1. A chunk consists of whole records. Only the open one changes.
//   2. Only trim() drops records, and only stable ones. No timer or limit does.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "replication/sites/record.h"

namespace keel::sites {

// The records of a chunk outside memory.
class SpilledChunk {
  public:
    virtual ~SpilledChunk() = default;
    // A frame of compress(). Blocks. May be called on any thread, and in a forked child.
    [[nodiscard]] virtual Result<std::string> read_compressed() const = 0;
};

using ChunkBytes = std::shared_ptr<const std::string>;

struct Chunk {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    VersionVector last{};  // of its records
    ChunkBytes bytes{};    // null once it is spilled
    ChunkBytes frame{};    // `bytes` compressed, if they were loaded in that form
    std::shared_ptr<const SpilledChunk> spilled{};
};

class Journal {
  public:
    static constexpr std::size_t kChunkBytes = std::size_t{128} << 10;

    void append(const Record& record);
    [[nodiscard]] bool can_trim(Time stable) const;
    // Drops the first chunk. Requires can_trim().
    void trim();
    // Ends the open chunk, so that it can be dropped independently of later records.
    void close_chunk();
    // Also closes it. `frame` has the records from `position` on, and is kept if they are exactly that chunk.
    void keep_frame(std::uint64_t position, Bytes frame);

    [[nodiscard]] std::uint64_t begin() const { return chunks_.empty() ? end_ : chunks_.front().begin; }
    [[nodiscard]] std::uint64_t end() const { return end_; }
    [[nodiscard]] std::uint64_t bytes() const { return end_ - begin(); }
    [[nodiscard]] std::uint64_t memory_bytes() const { return memory_bytes_; }
    [[nodiscard]] const std::deque<Chunk>& chunks() const { return chunks_; }
    // The first chunk that ends after the position. Null if there is none.
    [[nodiscard]] const Chunk* chunk_at(std::uint64_t position) const;
    [[nodiscard]] bool is_open(const Chunk& chunk) const { return open_ != nullptr && chunk.bytes == open_; }

    // Replaces the bytes of the closed chunk that starts at `position`, unless it has been dropped.
    void set_spilled(std::uint64_t position, std::shared_ptr<const SpilledChunk> spilled);

  private:
    std::deque<Chunk> chunks_;
    std::shared_ptr<std::string> open_;  // the bytes of the last chunk, or null
    std::uint64_t end_ = 0;
    std::uint64_t memory_bytes_ = 0;
};

}  // namespace keel::sites
