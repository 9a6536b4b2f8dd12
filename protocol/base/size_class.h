// SPDX-License-Identifier: BSD-3-Clause
//
// The size of an allocation, computed from the size that was requested.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>

namespace keel {

inline constexpr std::size_t kMinSizeClassStep = 16;

// Rounds up to a size class of jemalloc, in every build.
[[nodiscard]] constexpr std::size_t round_to_size_class(std::size_t bytes) noexcept {
    constexpr std::size_t kClassesPerDoubling = 4;
    if (bytes == 0) return 0;
    const std::size_t step = std::max(kMinSizeClassStep, std::bit_floor(bytes - 1) / kClassesPerDoubling);
    return ((bytes - 1) | (step - 1)) + 1;
}

// What a request of `bytes` from malloc or `new` adds to used_memory.
[[nodiscard]] constexpr std::size_t allocation_size(std::size_t bytes) noexcept {
#if defined(KEEL_JEMALLOC)
    return round_to_size_class(bytes);
#else
    return (bytes + kMinSizeClassStep - 1) & ~(kMinSizeClassStep - 1);
#endif
}

// The same for a node of a std::map: a color, three links and the element.
template <typename Map>
[[nodiscard]] constexpr std::size_t map_node_size() noexcept {
    return allocation_size(4 * sizeof(void*) + sizeof(typename Map::value_type));
}

// The same for the array of a std::vector.
template <typename Vector>
[[nodiscard]] constexpr std::size_t vector_allocation_size(const Vector& vector) noexcept {
    return allocation_size(vector.capacity() * sizeof(typename Vector::value_type));
}

}  // namespace keel
