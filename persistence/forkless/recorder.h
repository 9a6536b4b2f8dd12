// SPDX-License-Identifier: BSD-3-Clause
//
// Records the keyspace of one moment on a tape, in steps, on the event loop's thread.
//
//     scans, and their before-write hook ─┬─ small value ──────────────> tape ──> TapeStream
//                                         `─ large value: pin ─> in steps ─^
//
// A value must be contiguous on the tape. While a large one is being recorded, small ones go to a side tape, which follows it.
// So they do while the stepped fields of DatasetParts, such as vector graphs, are recorded before all keys.
//
// Invariants:
//   1. Each key of the moment is recorded once, or is pinned until it is.
//   2. step() keeps the queue short. The rest of the limit is for the old values of keys that are written.
//   3. ReadViewState::is_buffer_full is set while the queue and the side tape reach the limit.
//   4. Writers that cannot wait exceed the limit by about a quarter of the pool at most. Then the event loop waits for
//      the sink. If it cannot, they may fill the overflow file with as much as the data takes, or else half of the pool.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <list>
#include <span>
#include <string>
#include <vector>

#include "datatypes/keyspace/point_in_time_scan.h"
#include "persistence/forkless/tape_stream.h"

namespace keel::forkless {

class Recorder {
  public:
    // The moment is now. The snapshot fails if the event loop has to wait longer than `max_wait` between two steps.
    // That is 0 if the sink makes no progress meanwhile.
    Recorder(Keyspace& keyspace, TapeStream& stream, std::uint64_t limit_bytes, std::chrono::seconds max_wait);
    ~Recorder();
    Recorder(const Recorder&) = delete;
    Recorder& operator=(const Recorder&) = delete;

    // Returns false if there is nothing to do until the sink has read more, or ever again.
    bool step();
    [[nodiscard]] std::uint64_t buffer_bytes() const { return stream_.queued_bytes() + side_bytes_; }
    // The whole tape has been passed to the stream.
    [[nodiscard]] bool has_ended() const { return has_ended_; }
    [[nodiscard]] std::uint64_t peak_bytes() const { return peak_bytes_; }
    // Publishes the buffer's size in ReadViewState.
    void update_state();

  private:
    class DatabaseScan final : public PointInTimeScan::Visitor {
      public:
        DatabaseScan(Recorder& owner, int db);
        void visit(std::span<const Entry* const> entries) override { owner_.visit(*this, entries); }
        [[nodiscard]] bool uses_buffer() const override { return true; }

        const int index;  // at the moment: SWAPDB may change the database's own
        PointInTimeScan scan;
        std::size_t counted_bytes = 0;  // in scan_bytes_

      private:
        Recorder& owner_;
    };

    class PinnedKey;
    using PinnedKeys = std::list<PinnedKey>;
    class PinnedKey final : public ValuePin {
      public:
        enum class State : std::uint8_t { queued, urgent, recording, recorded };

        PinnedKey(Recorder& owner, rdb::SavedKey saved, const DatabaseScan& from, const ValueRef& value, bool large);
        void hurry() override { owner_.hurry(*this); }
        void finish() override { owner_.finish(*this); }
        using ValuePin::is_pinned;
        using ValuePin::pinned_value;
        using ValuePin::unpin;

        const std::string name;
        rdb::SavedKey key;
        const bool is_large;
        State state = State::queued;
        bool has_waiting_writer = false;
        PinnedKeys::iterator position;
        std::uint64_t tape_end = 0;  // of a shared string: it stays pinned until the sink has read this far

      private:
        Recorder& owner_;
    };

    bool advance();
    void visit(DatabaseScan& from, std::span<const Entry* const> entries);
    void record_whole(const rdb::SavedKey& key, const ValueRef& value);
    void hurry(PinnedKey& pinned);
    void finish(PinnedKey& pinned);
    void record_out_of_turn(const PinnedKey& pinned);
    void finish_steps(Steps& steps);
    [[nodiscard]] bool exceeds_pool(std::uint64_t bytes) const;
    void drain();
    void wait_for_sink();
    void begin_next_pinned();
    void end_current();
    void append_side_tape();
    [[nodiscard]] TapeWriter& free_tape() { return current_.empty() && part_steps_.has_ended() ? tape_ : side_tape_; }

    Keyspace& keyspace_;
    TapeStream& stream_;
    const std::uint64_t limit_bytes_;
    const std::uint64_t read_ahead_bytes_;
    const std::chrono::seconds max_wait_;
    const std::uint64_t data_bytes_;  // at the moment
    TapeWriter tape_;
    TapeWriter side_tape_;
    std::vector<TapeChunk> side_chunks_;
    std::uint64_t side_bytes_ = 0;
    std::uint64_t peak_bytes_ = 0;
    std::uint64_t stepped_bytes_ = 0;    // of the queue, what step() has put there: one element can exceed the limit
    std::chrono::nanoseconds waited_{};  // since the last step()
    std::uint64_t scan_bytes_ = 0;
    std::uint64_t shared_bytes_ = 0;  // of shared_: queued, but no extra memory
    std::deque<DatabaseScan> scans_;  // unfinished ones
    // Each may hold keys that finish() has recorded out of turn.
    PinnedKeys queued_;
    PinnedKeys urgent_;
    PinnedKeys current_;  // at most one
    PinnedKeys shared_;   // large strings that the sink has yet to read
    Steps current_steps_;
    Steps part_steps_;
    bool has_ended_ = false;
};

}  // namespace keel::forkless
