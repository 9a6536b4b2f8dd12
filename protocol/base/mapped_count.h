// SPDX-License-Identifier: BSD-3-Clause
//
// Lets memory that bypasses the allocator count for malloced_bytes() (memory_use.h), and so for `memory-limit`.
#pragma once

#include <cstdint>

namespace keel {

// Negative when it has been released. Any thread may call it.
void count_mapped_bytes(std::int64_t bytes) noexcept;
// Their sum. Without jemalloc, malloced_bytes() omits it.
[[nodiscard]] std::uint64_t mapped_bytes() noexcept;

}  // namespace keel
