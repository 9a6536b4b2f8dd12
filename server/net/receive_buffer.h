// SPDX-License-Identifier: BSD-3-Clause
//
// ReceiveBuffer: bytes that a link has received, followed by room that its socket reads into.
//
// Invariant: only room() moves bytes or frees memory, so consume() may be called while a read is pending.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <span>
#include <utility>

#include "protocol/base/bytes.h"

namespace keel {

class ReceiveBuffer {
  public:
    // A larger buffer than `max_idle_bytes` is freed when it has been mostly unused for many reads.
    ReceiveBuffer(std::size_t read_bytes, std::size_t max_idle_bytes)
        : read_bytes_(read_bytes), max_idle_bytes_(max_idle_bytes) {}

    [[nodiscard]] Bytes bytes() const { return {memory_.get() + begin_, size()}; }
    [[nodiscard]] std::size_t size() const { return end_ - begin_; }
    void consume(std::size_t bytes) { begin_ += std::min(bytes, size()); }

    [[nodiscard]] std::span<char> room() {
        const std::size_t needed = size() + read_bytes_;
        if (size() == 0) begin_ = end_ = 0;
        small_reads_ = capacity_ > max_idle_bytes_ && capacity_ > 4 * needed ? small_reads_ + 1 : 0;
        if (small_reads_ > kMaxSmallReads)
            move_to(needed);
        else if (capacity_ - end_ < read_bytes_)
            move_to(std::max(capacity_, needed + size()));  // at least as much is consumed before the next move
        return {memory_.get() + end_, read_bytes_};
    }
    // So many bytes of the room were filled.
    void commit(std::size_t bytes) { end_ += bytes; }

  private:
    // A stream of large values would otherwise grow a new buffer for each.
    static constexpr std::size_t kMaxSmallReads = 4096;

    void move_to(std::size_t capacity) {
        const Bytes kept = bytes();
        std::unique_ptr<char[]> old;
        if (capacity != capacity_) old = std::exchange(memory_, std::make_unique_for_overwrite<char[]>(capacity));
        if (!kept.empty()) std::memmove(memory_.get(), kept.data(), kept.size());
        capacity_ = capacity;
        begin_ = 0;
        end_ = kept.size();
    }

    const std::size_t read_bytes_;
    const std::size_t max_idle_bytes_;
    std::unique_ptr<char[]> memory_;
    std::size_t capacity_ = 0;
    std::size_t begin_ = 0;
    std::size_t end_ = 0;
    std::size_t small_reads_ = 0;
};

}  // namespace keel
