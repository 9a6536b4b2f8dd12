// SPDX-License-Identifier: BSD-3-Clause
//
// The allocation of a std::string that serves as a buffer.
#pragma once

#include <malloc.h>

#include <string>

namespace keel {

// Its share of used_memory: the capacity, rounded up to the allocator's size class.
[[nodiscard]] inline std::size_t allocation_size(const std::string& buffer) noexcept {
    return buffer.capacity() == std::string{}.capacity() ? 0 : malloc_usable_size(const_cast<char*>(buffer.data()));
}

// Both clear() and the assignment of an empty string keep the allocation.
inline void clear_and_free(std::string& buffer) noexcept { std::string{}.swap(buffer); }

}  // namespace keel
