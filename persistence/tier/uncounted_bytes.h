// SPDX-License-Identifier: BSD-3-Clause
//
// Excludes a buffer of the tier from the memory that counts against maxmemory, so that it causes no eviction. It works on
// any thread.
#pragma once

#include <cstddef>
#include <utility>

#include "datatypes/cold/usage.h"
#include "datatypes/encodings/small_heap.h"

namespace keel::tier {

// What the allocator takes for a buffer.
[[nodiscard]] inline std::size_t allocation_bytes(std::size_t bytes) {
    return bytes == 0 ? 0 : SmallHeap::packed_room(bytes);
}

class UncountedBytes {
  public:
    UncountedBytes() = default;
    explicit UncountedBytes(std::size_t bytes) : bytes_(allocation_bytes(bytes)) { cold::usage.buffer_bytes += bytes_; }
    UncountedBytes(UncountedBytes&& other) noexcept : bytes_(std::exchange(other.bytes_, 0)) {}
    UncountedBytes& operator=(UncountedBytes other) noexcept {
        std::swap(bytes_, other.bytes_);
        return *this;
    }
    ~UncountedBytes() {
        if (bytes_ != 0) cold::usage.buffer_bytes -= bytes_;
    }

    [[nodiscard]] std::size_t bytes() const { return bytes_; }

  private:
    std::size_t bytes_ = 0;
};

}  // namespace keel::tier
