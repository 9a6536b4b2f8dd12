// SPDX-License-Identifier: BSD-3-Clause
//
// Chunk: up to 1024 consecutive samples in one buffer. Appended samples enter the tail, two columns that grow towards
// each other. When the tail has 256 samples it becomes a segment, which is faster to decode but cannot grow.
// Each chunk lowers its limits by up to 6%, or series that are filled in lockstep would all pack in the same TS.MADD.
//
//     | segment | segment | ... | tail timestamps -> | zeros | <- tail values |
//
// Invariants:
//   1. A chunk is never empty. Its last sample belongs to the tail but is not in the buffer, so reading or updating it
//      is O(1).
//   2. Copies share the buffer, and a shared buffer is never written. A copy may be destroyed on any thread.
//   3. The tail starts at a word boundary. At least one unused word separates its columns, for reads beyond the end.
//
// Not here: the codes (columns.h for the tail, segment.h); the chunks of RDB files (rdb/redis_chunks.h).
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "datatypes/timeseries/columns.h"
#include "datatypes/timeseries/sample.h"
#include "protocol/base/bytes.h"

namespace keel::timeseries {

struct ChunkFormat {
    std::uint32_t max_bytes = 4096;
    bool is_compressed = true;

    bool operator==(const ChunkFormat&) const = default;
};

class Chunk {
  public:
    static constexpr std::size_t kMaxSamples = 1024;

    // Takes as many of the first samples as fit, and at least one.
    Chunk(std::span<const Sample> samples, ChunkFormat format);

    [[nodiscard]] const Sample& last() const { return last_; }
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] std::size_t buffer_bytes() const { return capacity_ * sizeof(std::uint64_t); }
    // The memory of a buffer of that size, with its reference counts.
    [[nodiscard]] static std::size_t buffer_memory(std::size_t buffer_bytes);
    [[nodiscard]] bool is_full(std::size_t max_bytes) const;
    // Appends the samples from `from` to `to`, inclusive, to `out`.
    void decode(Timestamp from, Timestamp to, std::vector<Sample>& out) const;
    // Replaces `out` with the segment or tail that `time` belongs to; samples after `to` may be missing. Returns the
    // range from its first sample until the next part, or to last().
    TimeRange decode_part(Timestamp time, Timestamp to, std::vector<Sample>& out) const;

    // The sample must be later than last().
    void append(Sample sample);
    // Inserts or replaces a sample that is not later than last().
    void put(Sample sample);
    // Frees the unused space of a chunk that is full, and turns a long tail into a segment.
    void seal();
    // Compaction: moves the buffer into fuller memory, unless a copy shares it.
    void relocate();

  private:
    [[nodiscard]] const char* segments() const { return reinterpret_cast<const char*>(words_.get()); }
    [[nodiscard]] std::size_t segment_words() const;
    [[nodiscard]] std::size_t used_words() const;
    [[nodiscard]] bool is_in_tail(Timestamp time) const { return segment_bytes_ == 0 || time >= tail_start_; }
    // Of the last segment that starts at or before `time`, or else of the first.
    [[nodiscard]] std::size_t segment_offset(Timestamp time) const;
    void decode_tail(Timestamp to, std::vector<Sample>& out) const;
    // Writes last_ to the columns, which must have space for it.
    void encode_last();
    // Replaces the tail with a segment of `packed`, followed by `last`.
    void pack_tail(std::span<const Sample> packed, Sample last);
    // Encodes the tail again with these samples, which size_ already counts.
    void rewrite_tail(std::span<const Sample> samples);
    void restart_tail(Sample first);
    // Moves to a buffer with `spare_words` unused words, replacing `removed` bytes of the segments at `offset`.
    void reallocate(std::size_t spare_words, std::size_t offset = 0, std::size_t removed = 0, Bytes added = {});

    std::shared_ptr<std::uint64_t[]> words_;
    Timestamp tail_start_ = 0;
    Sample last_;
    ValueColumn values_;
    std::uint32_t segment_bytes_ = 0;
    std::uint16_t time_bits_ = 0;
    std::uint16_t value_bits_ = 0;
    // The last members use its padding, so that a map node with a chunk takes 128 bytes instead of 160.
    [[no_unique_address]] TimeColumn times_{0};
    std::uint16_t capacity_ = 0;
    std::uint16_t size_ = 1;
    std::uint8_t tail_size_ = 0;  // without last_
    bool is_compressed_ : 1;
    std::uint8_t shortening_ : 4;  // of each segment, in samples
};

}  // namespace keel::timeseries
