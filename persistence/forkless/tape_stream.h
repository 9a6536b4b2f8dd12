// SPDX-License-Identifier: BSD-3-Clause
//
// The queue of tape chunks between the event loop and the sink's thread, which reads it as a SnapshotStream.
//
// Invariants:
//   1. No call of the event loop waits for the sink, except abort() for a commit() that has begun.
//   2. After abort() no commit() succeeds, and each blocking call of the sink's thread returns the error.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>

#include "persistence/forkless/tape.h"

namespace keel::forkless {

class TapeStream final : public rdb::SnapshotStream {
  public:
    using SnapshotStream::SnapshotStream;

    // ---- For the event loop

    void push(TapeChunk chunk);
    // Only the first reason is kept.
    void abort(const Error& reason);
    // The same, unless a commit() has begun.
    [[nodiscard]] bool try_abort(const Error& reason);
    [[nodiscard]] bool is_aborted() const { return is_aborted_.load(); }
    // The memory of all chunks so far, and of those that the sink has finished.
    [[nodiscard]] std::uint64_t pushed_bytes() const { return pushed_bytes_; }
    [[nodiscard]] std::uint64_t consumed_bytes() const { return consumed_bytes_.load(std::memory_order_acquire); }
    [[nodiscard]] std::uint64_t queued_bytes() const { return pushed_bytes() - consumed_bytes(); }
    [[nodiscard]] std::uint64_t keys_read() const { return keys_read_.load(std::memory_order_relaxed); }
    // Grows whenever the sink gets ahead.
    [[nodiscard]] std::uint64_t progress() const {
        return consumed_bytes() + keys_read() + writes_.load(std::memory_order_relaxed);
    }

    // ---- For the sink

    Status each_key(KeyVisitor visit) override;
    Status note_progress() override;
    Status commit(absl::FunctionRef<Status()> publish) override;

  private:
    // None after abort().
    std::optional<TapeOp> next_op();
    bool next_chunk();
    void set_aborted(const Error& reason);
    void sleep(std::int64_t delay_us);
    Status status();

    std::mutex commit_mutex_;  // before mutex_
    std::mutex mutex_;         // guards chunks_ and reason_
    std::condition_variable changed_;
    std::deque<TapeChunk> chunks_;
    std::optional<Error> reason_;
    std::atomic<bool> is_aborted_ = false;
    std::uint64_t pushed_bytes_ = 0;
    alignas(64) std::atomic<std::uint64_t> consumed_bytes_ = 0;
    std::atomic<std::uint64_t> writes_ = 0;

    // The sink's thread changes these for each key.
    alignas(64) std::atomic<std::uint64_t> keys_read_ = 0;
    TapeChunk chunk_;
    TapeReader reader_;
};

}  // namespace keel::forkless
