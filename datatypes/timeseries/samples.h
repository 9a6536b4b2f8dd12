// SPDX-License-Identifier: BSD-3-Clause
//
// Samples: an ordered map from timestamp to value, stored in chunks. A copy takes O(chunks) and shares their buffers.
//
// Invariants:
//   1. Chunks do not overlap, and the key of each is its first timestamp.
//   2. The first chunk may still hold trimmed samples, which are never returned. So no result depends on where the
//      chunks end, which differs between servers.
//   3. A modification invalidates all cursors.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "datatypes/timeseries/chunk.h"

namespace keel::timeseries {

enum class Direction : std::uint8_t { forward, reverse };

class Samples {
  public:
    using Chunks = std::map<Timestamp, Chunk>;

    class Cursor {
      public:
        // Null at the end. Valid until the next call.
        const Sample* next() { return at_ < decoded_.size() || refill() ? &decoded_[at_++] : nullptr; }
        // The same for several samples. Empty at the end.
        std::span<const Sample> next_run() {
            if (at_ == decoded_.size()) refill();
            return std::span{decoded_}.subspan(std::exchange(at_, decoded_.size()));
        }

      private:
        friend class Samples;
        Cursor(const Samples& samples, Timestamp from, Timestamp to, Direction direction)
            : samples_(&samples), rest_{from, to}, direction_(direction) {}
        bool refill();

        const Samples* samples_;
        TimeRange rest_;  // not yet decoded
        Direction direction_;
        std::vector<Sample> decoded_;
        std::size_t at_ = 0;
    };

    // All ranges are inclusive.
    [[nodiscard]] Cursor range(Timestamp from, Timestamp to, Direction direction = Direction::forward) const;
    // Removes the span of at most one segment from `range`, at the end where `direction` starts, and replaces `out`
    // with the samples of that span in ascending order. There may be none. Returns how many samples it has decoded.
    std::size_t decode_next(TimeRange& range, Direction direction, std::vector<Sample>& out) const;
    [[nodiscard]] std::optional<Sample> first_in(Timestamp from, Timestamp to,
                                                 Direction direction = Direction::forward) const;
    [[nodiscard]] std::optional<double> find(Timestamp time) const;
    // Null if there are no samples.
    [[nodiscard]] const Sample* last() const { return chunks_.empty() ? nullptr : &chunks_.rbegin()->second.last(); }
    // O(chunks before `from`).
    [[nodiscard]] std::size_t count_from(Timestamp from) const;
    // Includes the trimmed samples of the first chunk.
    [[nodiscard]] std::size_t stored_count() const { return stored_count_; }
    [[nodiscard]] const Chunks& chunks() const { return chunks_; }
    [[nodiscard]] std::size_t memory() const;

    // Inserts or replaces.
    void put(Sample sample, ChunkFormat format);
    // Adds new chunks. The samples must be in ascending order, and no chunk may overlap their range.
    void add_chunks(std::span<const Sample> samples, ChunkFormat format);
    std::size_t erase(Timestamp from, Timestamp to, ChunkFormat format);
    // Removes all earlier samples without encoding anything.
    void trim_before(Timestamp time);
    // See TypeOps::compact. The cursor is a timestamp.
    std::uint64_t compact(std::uint64_t cursor);

  private:
    // The first chunk that ends at or after `time`.
    [[nodiscard]] Chunks::const_iterator chunk_reaching(Timestamp time) const;
    void put_late(Sample sample, ChunkFormat format);
    void purge_trimmed(ChunkFormat format);
    void erase_stored(Timestamp from, Timestamp to, ChunkFormat format);
    // Encodes a chunk again, which may then exceed the format's size a little, instead of leaving a small rest.
    void add_rebuilt_chunk(std::span<const Sample> samples, ChunkFormat format);
    Chunks::const_iterator remove_chunk(Chunks::const_iterator chunk);

    Chunks chunks_;
    Timestamp trimmed_before_ = 0;
    std::size_t stored_count_ = 0;
    std::size_t buffer_memory_ = 0;
};

}  // namespace keel::timeseries
