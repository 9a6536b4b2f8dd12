// SPDX-License-Identifier: BSD-3-Clause
//
// What a request may know of the pool: the memory within `memory-limit` that is not data (docs/internals/memory.md).
// server/memory/memory_guard.h keeps it current.
#pragma once

#include <algorithm>
#include <cstdint>

#include "protocol/base/memory_use.h"

namespace keel {

struct PoolRoom {
    // A request may always take this much, so that clients who fill the pool do not make the requests of others fail.
    static constexpr std::uint64_t kMinRequestBytes = std::uint64_t{1} << 20;

    // The limit less the budget of the data. UINT64_MAX without a limit.
    std::uint64_t size_bytes = UINT64_MAX;

    // What a request can allocate now, for any purpose. It includes the unused part of the data's budget.
    [[nodiscard]] static std::uint64_t free_bytes() { return std::max(allocatable_bytes(), kMinRequestBytes); }
    // The same with half of the reserve. A flood of writes keeps the memory full, and that alone must not make one fail.
    [[nodiscard]] static std::uint64_t free_bytes_for_write() {
        return std::max(allocatable_bytes() / 2 + allocatable_with_reserve() / 2, kMinRequestBytes);
    }
};

}  // namespace keel
