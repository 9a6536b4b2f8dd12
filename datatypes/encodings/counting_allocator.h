// SPDX-License-Identifier: BSD-3-Clause
//
// An allocator for containers that keeps their memory in a counter. The counter must not move, and must outlive them.
#pragma once

#include <cstddef>
#include <memory>

#include "protocol/base/size_class.h"

namespace keel {

template <typename T>
class CountingAllocator {
  public:
    using value_type = T;

    explicit CountingAllocator(std::size_t* bytes) noexcept : bytes_(bytes) {}
    template <typename U>
    CountingAllocator(const CountingAllocator<U>& other) noexcept : bytes_(other.bytes()) {}

    [[nodiscard]] T* allocate(std::size_t count) {
        *bytes_ += allocation_size(count * sizeof(T));
        return std::allocator<T>{}.allocate(count);
    }
    void deallocate(T* at, std::size_t count) noexcept {
        *bytes_ -= allocation_size(count * sizeof(T));
        std::allocator<T>{}.deallocate(at, count);
    }
    [[nodiscard]] std::size_t* bytes() const noexcept { return bytes_; }
    template <typename U>
    bool operator==(const CountingAllocator<U>& other) const noexcept {
        return bytes_ == other.bytes();
    }

  private:
    std::size_t* bytes_;
};

}  // namespace keel
