// SPDX-License-Identifier: BSD-3-Clause
//
// Allocates the space of the log. It does no I/O.
//
//     unallocated ──> open ── full ──> sealed ── no references ──> free ── take_surplus() ──> unallocated
//                      ^──────────────────────────────────────────'
//
// A record above kMaxSharedRecordBytes gets a run of consecutive segments of its own. Only its own blocks count against
// the limit, since the rest of the last segment is a hole. A run is never compacted: it is discarded once it is dead.
//
// Invariants:
//   1. No segment is allocated beyond the limit. After the limit was lowered, compaction and take_surplus() reach it.
//   2. A segment is not reused while an entry or a Ref points into it, or while a forked child may read it.
//   3. The records of a segment are all plain or all encrypted. A segment counts as having plaintext from its first plain
//      write until it is erased, also while it is free, unallocated or reused.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "datatypes/cold/cold_value.h"
#include "persistence/tier/codec.h"
#include "persistence/tier/record.h"

namespace keel::tier {

inline constexpr std::uint64_t kMaxSharedRecordBytes = cold::kSegmentBytes / 4;

class Segments {
  public:
    void set_limit(std::uint32_t segments) { limit_ = segments; }
    // A load leaves no dead records, so it may fill a part of the space that is kept for them.
    void set_loading(bool is_loading) { is_loading_ = is_loading; }
    // Keyspace::forks(), and whether the last child is still running.
    void set_child(std::uint64_t forks, bool is_running);

    // The rest of the open segment, after opening another if less than `min_bytes` are left. None if the log is full.
    [[nodiscard]] std::optional<cold::Location> find_space(std::uint64_t min_bytes);
    // That space was written up to `end`.
    void commit(std::uint64_t end, CodecSet codecs);
    // A write to that space failed. If it was the segment's first, the segment counts as unallocated.
    void abandon_open();
    // Seals the open segment if all its records are dead.
    void seal_if_dead();

    // The offset of a new run. It is dead as soon as no Ref points to it. None if the log is full.
    [[nodiscard]] std::optional<std::uint64_t> allocate_run(std::uint64_t record_bytes, std::uint8_t codec);
    // A record that waits for a run, or 0. Compaction and take_surplus() free the space for it.
    void set_waiting_run(std::uint64_t record_bytes) { waiting_run_bytes_ = record_bytes; }
    // After its write has failed. The caller discards the result.
    [[nodiscard]] cold::Location release_run(std::uint32_t first);
    // A run that sweep() has found dead. The caller discards it.
    [[nodiscard]] std::optional<cold::Location> take_dead_run();
    // Whether a record is worth queuing. Shared segments take records until the log is full.
    [[nodiscard]] bool has_capacity_for(std::uint64_t record_bytes) const {
        if (is_encrypted_ && record_bytes > kMaxEncryptedRecordBytes) return false;
        return record_bytes <= kMaxSharedRecordBytes || cold::usage.disk.bytes + record_bytes <= capacity_bytes();
    }

    // Frees sealed segments without references, and returns the written part of the one with the most dead bytes, if that
    // is worth compacting. In a large log it looks at a sample, or if `is_urgent` until it has found something.
    std::optional<cold::Location> sweep(std::int64_t now_us, bool is_urgent);
    // Keeps sweep() from returning the segment for a while: its remaining records are unreadable, or being freed.
    void note_compacted(std::uint32_t segment, std::int64_t now_us);
    // A free segment that is not needed soon. The caller discards it.
    [[nodiscard]] std::optional<std::uint32_t> take_surplus();

    // For the space that is allocated from now on. Not during a write.
    void set_encrypted(bool is_encrypted);
    [[nodiscard]] bool is_encrypted() const { return is_encrypted_; }
    [[nodiscard]] bool has_plaintext() const { return plaintext_segments_ != 0; }
    [[nodiscard]] bool has_plaintext(std::uint32_t segment) const { return plaintext_[segment]; }
    void set_plaintext(std::uint32_t segment, bool has_plaintext);
    // These two look at a sample of a large log. The written part of a segment or run that has plaintext and live records;
    // none while its space could not be freed.
    [[nodiscard]] std::optional<cold::Location> find_live_plaintext(std::int64_t now_us);
    // Free or unallocated segments with plaintext.
    [[nodiscard]] std::vector<std::uint32_t> find_unused_plaintext(std::size_t max_count);

    [[nodiscard]] bool is_short_of_space() const { return demanded() - free_.size() + kSpareSegments > limit_; }
    // In the last sweep(), a snapshot or a read kept a segment from being freed or compacted.
    [[nodiscard]] bool awaits_readers() const { return awaits_readers_; }
    [[nodiscard]] std::uint32_t allocated() const { return allocated_with(0); }
    // Of live records. The rest keeps the cost of compaction bounded.
    [[nodiscard]] std::uint64_t capacity_bytes() const;
    // Of live and dead records.
    [[nodiscard]] std::uint64_t filled_bytes() const { return filled_bytes_ + run_bytes_; }
    [[nodiscard]] CodecSet codecs() const;

  private:
    static constexpr std::uint32_t kSpareSegments = 2;
    struct Segment {
        std::uint32_t filled_bytes = 0;  // 0: free, unallocated, or part of a run
        bool starts_run = false;
        CodecSet codecs{};
        std::uint64_t forks = 0;  // when it was opened
        std::int64_t next_compaction_us = 0;
    };
    void open_next();
    void begin_writing(std::uint32_t first, std::uint32_t count);
    [[nodiscard]] std::optional<std::uint32_t> take_consecutive(std::uint32_t count);
    void sweep_run(std::uint32_t first);
    [[nodiscard]] std::uint32_t allocated_with(std::uint64_t record_bytes) const;
    [[nodiscard]] std::uint32_t demanded() const { return allocated_with(waiting_run_bytes_); }

    std::vector<Segment> segments_;
    std::vector<std::uint32_t> free_;
    std::set<std::uint32_t> unallocated_;
    std::optional<std::uint32_t> open_;
    std::vector<std::uint32_t> dead_runs_;
    std::uint32_t run_segments_ = 0;
    std::uint64_t run_bytes_ = 0;  // in whole blocks
    std::uint64_t waiting_run_bytes_ = 0;
    std::uint32_t limit_ = 0;
    std::uint32_t cursor_ = 0;
    std::uint64_t filled_bytes_ = 0;
    std::uint64_t forks_ = 0;
    std::vector<bool> plaintext_;  // by segment
    std::uint32_t plaintext_segments_ = 0;
    std::uint32_t live_plaintext_cursor_ = 0;
    std::uint32_t unused_plaintext_cursor_ = 0;
    bool is_encrypted_ = false;
    bool is_loading_ = false;
    bool has_child_ = false;
    bool awaits_readers_ = false;
};

}  // namespace keel::tier
