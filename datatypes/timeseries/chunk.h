// SPDX-License-Identifier: BSD-3-Clause
//
// Chunk: up to 1024 consecutive samples, as two columns that grow towards each other in one buffer.
//
//     | timestamps -> | zeros | <- values |
//
// Invariants:
//   1. A chunk is never empty. Its last sample is not in the buffer, so reading or updating it is O(1).
//   2. Copies share the buffer, and a shared buffer is never written. A copy may be destroyed on any thread.
//   3. At least one unused word separates the columns, for BitReader::peek.
//
// Not here: the codes (columns.h); the chunks of RDB files (rdb/redis_chunks.h).
#pragma once

#include <memory>
#include <vector>

#include "datatypes/timeseries/columns.h"
#include "datatypes/timeseries/sample.h"

namespace keel::timeseries {

struct ChunkFormat {
    std::uint32_t max_bytes = 4096;
    bool is_compressed = true;

    bool operator==(const ChunkFormat&) const = default;
};

class Chunk {
  public:
    Chunk(Sample first, bool is_compressed);

    [[nodiscard]] const Sample& last() const { return last_; }
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] std::size_t buffer_bytes() const { return capacity_ * sizeof(std::uint64_t); }
    // The memory of a buffer of that size, with its reference counts.
    [[nodiscard]] static std::size_t buffer_memory(std::size_t buffer_bytes);
    [[nodiscard]] bool is_full(std::size_t max_bytes) const;
    // Appends the samples from `from` to `to`, inclusive, to `out`.
    void decode(Timestamp from, Timestamp to, std::vector<Sample>& out) const;

    // The sample must be later than last().
    void append(Sample sample);
    void set_last_value(double value) { last_.value = value; }
    void shrink_to_fit();

  private:
    void reallocate(std::size_t words);

    std::shared_ptr<std::uint64_t[]> words_;
    Timestamp first_time_;
    Sample last_;
    ValueColumn values_;
    std::uint32_t time_bits_ = 0;
    std::uint32_t value_bits_ = 0;
    // The last members use its padding, so that a map node with a chunk takes 128 bytes instead of 160.
    [[no_unique_address]] TimeColumn times_;
    std::uint16_t capacity_ = 0;
    std::uint16_t size_ = 1;
    bool is_compressed_;
};

}  // namespace keel::timeseries
