// SPDX-License-Identifier: BSD-3-Clause
//
// A queue of compressed frames from one thread to another, which overflows into scratch files. So a slow or stalled joiner
// does not hold up the sponsor's snapshot, for which the clients' writes would wait.
//
// Invariant: the files leave at least as much disk space free as they take, because the AOF needs it. Beyond that, or if
// they cannot be written, the writer does wait for the reader.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <string>

#include "server/sites/spill_files.h"

namespace keel::sites {

class CopySpool {
  public:
    explicit CopySpool(std::string directory) : directory_(std::move(directory)) {}

    // Compresses the bytes into one frame.
    Status push(Bytes bytes);
    // No frame follows.
    void finish();
    // Blocks until there is a frame. Empty after the last one.
    [[nodiscard]] Result<std::string> pop();
    // On any thread. push() and pop() fail from now on.
    void cancel();

  private:
    static constexpr std::size_t kMaxFramesInMemory = 16;

    struct Queued {
        std::string frame;
        std::shared_ptr<const SpilledChunk> spilled;  // instead
    };

    [[nodiscard]] bool is_memory_full();
    [[nodiscard]] std::shared_ptr<const SpilledChunk> try_spill(Bytes bytes);

    const std::string directory_;
    SpillFiles files_{nullptr};
    std::mutex mutex_;  // guards what follows
    std::condition_variable has_changed_;
    std::deque<Queued> queue_;
    std::size_t frames_in_memory_ = 0;
    bool is_finished_ = false;
    bool is_cancelled_ = false;
};

}  // namespace keel::sites
