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

      private:
        friend class Samples;
        Cursor(const Samples& samples, Timestamp from, Timestamp to, Direction direction)
            : samples_(&samples), from_(from), to_(to), direction_(direction) {}
        bool refill();

        const Samples* samples_;
        Timestamp from_;  // the range that is not yet decoded
        Timestamp to_;
        Direction direction_;
        std::vector<Sample> decoded_;
        std::size_t at_ = 0;
    };

    // All ranges are inclusive.
    [[nodiscard]] Cursor range(Timestamp from, Timestamp to, Direction direction = Direction::forward) const;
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
    std::size_t erase(Timestamp from, Timestamp to, ChunkFormat format);
    // Removes all earlier samples without encoding anything.
    void trim_before(Timestamp time);

  private:
    // The first chunk that ends at or after `time`.
    [[nodiscard]] Chunks::const_iterator chunk_reaching(Timestamp time) const;
    void put_late(Sample sample, ChunkFormat format);
    void purge_trimmed(ChunkFormat format);
    void erase_stored(Timestamp from, Timestamp to, ChunkFormat format);
    void add_chunk(std::span<const Sample> samples, ChunkFormat format);
    Chunks::const_iterator remove_chunk(Chunks::const_iterator chunk);

    Chunks chunks_;
    Timestamp trimmed_before_ = 0;
    std::size_t stored_count_ = 0;
    std::size_t buffer_memory_ = 0;
};

}  // namespace keel::timeseries
