// SPDX-License-Identifier: BSD-3-Clause
//
// Passes the output of a forkless snapshot from its thread to the event loop, with backpressure.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <string>

#include "protocol/base/result.h"

namespace keel {

class SnapshotChunkQueue {
  public:
    // Blocks while the queue is full.
    Status push(std::string chunk) {
        constexpr std::size_t kMaxChunks = 32;
        memory_bytes_ += chunk.capacity();
        std::unique_lock lock{mutex_};
        has_room_.wait(lock, [this] { return is_closed_ || chunks_.size() < kMaxChunks; });
        if (is_closed_) return Error{"the transfer has ended"};
        chunks_.push_back(std::move(chunk));
        return {};
    }
    // Empty if there is none.
    std::string pop() {
        constexpr std::size_t kRefillChunks = 16;
        const std::scoped_lock lock{mutex_};
        if (chunks_.empty()) return {};
        std::string chunk = std::move(chunks_.front());
        chunks_.pop_front();
        memory_bytes_ -= chunk.capacity();
        if (chunks_.size() == kRefillChunks) has_room_.notify_one();
        return chunk;
    }
    void close(std::string error = {}) {
        const std::scoped_lock lock{mutex_};
        is_closed_ = true;
        error_ = std::move(error);
        has_room_.notify_one();
    }
    [[nodiscard]] std::uint64_t memory_bytes() const { return memory_bytes_; }
    std::string error() {
        const std::scoped_lock lock{mutex_};
        return error_;
    }

  private:
    std::mutex mutex_;
    std::condition_variable has_room_;
    std::deque<std::string> chunks_;
    std::atomic<std::uint64_t> memory_bytes_ = 0;
    bool is_closed_ = false;
    std::string error_;
};

}  // namespace keel
