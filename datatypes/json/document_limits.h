// SPDX-License-Identifier: BSD-3-Clause
//
// The limits of a JSON document. Data from a primary or a file has already been accepted elsewhere, so only the limits
// that memory safety requires apply to it.
#pragma once

#include <cstddef>

namespace keel::json {

struct DocumentLimits {
    std::size_t depth;  // nested containers
    std::size_t memory_bytes;
};

// Redis cannot load a deeper document.
inline constexpr DocumentLimits kClientLimits{.depth = 127, .memory_bytes = std::size_t{512} << 20};
// Functions recurse over the depth, and child indexes have 32 bits.
inline constexpr DocumentLimits kStorageLimits{.depth = 512, .memory_bytes = (std::size_t{4} << 30) - 1};

}  // namespace keel::json
