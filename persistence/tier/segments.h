// SPDX-License-Identifier: BSD-3-Clause
//
// Allocates the space of the log. It does no I/O.
//
//     unallocated ──> open ── full ──> sealed ── no references ──> free ── take_surplus() ──> unallocated
//                      ^──────────────────────────────────────────'
//
// Invariants:
//   1. No segment is allocated beyond the limit. After the limit was lowered, compaction and take_surplus() reach it.
//   2. A segment is not reused while an entry or a Ref points into it, or while a forked child may read it.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "datatypes/cold/cold_value.h"
#include "persistence/tier/codec.h"

namespace keel::tier {

class Segments {
  public:
    void set_limit(std::uint32_t segments) { limit_ = segments; }
    // Keyspace::forks(), and whether the last child is still running.
    void set_child(std::uint64_t forks, bool is_running);

    // The rest of the open segment, after opening another if less than `min_bytes` are left. None if the log is full.
    [[nodiscard]] std::optional<cold::Location> find_space(std::uint32_t min_bytes);
    // That space was written up to `end`.
    void commit(std::uint64_t end, CodecSet codecs);
    // A write to that space failed. If it was the segment's first, the segment counts as unallocated.
    void abandon_open();
    // Seals the open segment if all its records are dead.
    void seal_if_dead();

    // Frees sealed segments without references, and returns the written part of the one with the most dead bytes, if that
    // is worth compacting. In a large log it looks at a sample, or if `is_urgent` until it has found something.
    std::optional<cold::Location> sweep(std::int64_t now_us, bool is_urgent);
    // Keeps sweep() from returning the segment for a while: its remaining records are unreadable, or being freed.
    void note_compacted(std::uint32_t segment, std::int64_t now_us);
    // A free segment that is not needed soon. The caller discards it.
    [[nodiscard]] std::optional<std::uint32_t> take_surplus();

    [[nodiscard]] bool is_short_of_space() const { return allocated() - free_.size() + kSpareSegments > limit_; }
    // In the last sweep(), a snapshot or a read kept a segment from being freed or compacted.
    [[nodiscard]] bool awaits_readers() const { return awaits_readers_; }
    [[nodiscard]] std::uint32_t allocated() const {
        return static_cast<std::uint32_t>(segments_.size() - unallocated_.size());
    }
    // Of live records. The rest keeps the cost of compaction bounded.
    [[nodiscard]] std::uint64_t capacity_bytes() const;
    // Of live and dead records.
    [[nodiscard]] std::uint64_t filled_bytes() const { return filled_bytes_; }
    [[nodiscard]] CodecSet codecs() const;

  private:
    static constexpr std::uint32_t kSpareSegments = 2;
    struct Segment {
        std::uint32_t filled_bytes = 0;  // 0: free or unallocated
        CodecSet codecs{};
        std::uint64_t forks = 0;  // when it was opened
        std::int64_t next_compaction_us = 0;
    };
    void open_next();

    std::vector<Segment> segments_;
    std::vector<std::uint32_t> free_;
    std::set<std::uint32_t> unallocated_;
    std::optional<std::uint32_t> open_;
    std::uint32_t limit_ = 0;
    std::uint32_t cursor_ = 0;
    std::uint64_t filled_bytes_ = 0;
    std::uint64_t forks_ = 0;
    bool has_child_ = false;
    bool awaits_readers_ = false;
};

}  // namespace keel::tier
