// SPDX-License-Identifier: BSD-3-Clause
//
// A queue of frames in a temporary file, from one thread to another. The writer never waits for the reader, so a slow or
// stalled joiner does not hold up the sponsor's snapshot, for which the clients' writes would wait.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include "persistence/temp_file.h"

namespace keel::sites {

class CopySpool {
  public:
    explicit CopySpool(std::string directory) : directory_(std::move(directory)) {}

    // `frame` is not empty.
    Status push(Bytes frame);
    // No frame follows.
    void finish();
    // Blocks until there is a frame. Empty after the last one.
    [[nodiscard]] Result<std::string> pop();
    // On any thread. push() and pop() fail from now on.
    void cancel();

  private:
    const std::string directory_;
    std::optional<TempFile> file_;  // created by the first push()
    std::uint64_t read_offset_ = 0;
    std::mutex mutex_;  // guards what follows
    std::condition_variable has_changed_;
    std::deque<std::size_t> unread_sizes_;
    bool is_finished_ = false;
    bool is_cancelled_ = false;
};

}  // namespace keel::sites
