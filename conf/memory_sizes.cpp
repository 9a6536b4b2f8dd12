// SPDX-License-Identifier: BSD-3-Clause
#include "conf/memory_sizes.h"

#include <fmt/core.h>

#include <algorithm>

namespace keel {

namespace {
constexpr std::uint64_t kSizeMebibyte = std::uint64_t{1} << 20;
constexpr std::uint64_t kMinDataBytes = 8 * kSizeMebibyte;
}  // namespace

// The pool is a little less than 25 % and 15 %, because maxmemory includes the memory of an empty server.
std::uint64_t automatic_max_bytes(std::uint64_t limit_bytes) {
    const std::uint64_t of_small = std::min(limit_bytes / 2, 64 * kSizeMebibyte);
    const std::uint64_t of_medium = std::min(limit_bytes / 100 * 23, 512 * kSizeMebibyte);
    const std::uint64_t of_large = limit_bytes / 100 * 14;
    return (limit_bytes - std::max({of_small, of_medium, of_large})) / kSizeMebibyte * kSizeMebibyte;
}

void derive_memory_sizes(Memory& memory, std::uint64_t backlog_bytes) {
    memory.limit_bytes = memory.wanted_limit.is_auto ? memory.available_bytes : memory.wanted_limit.bytes;
    if (memory.wanted_max.is_auto) {
        const std::uint64_t limit = memory.limit_bytes != 0 ? memory.limit_bytes : memory.available_bytes;
        const std::uint64_t data = automatic_max_bytes(limit);
        // The backlog never yields, so the pool holds only a small one.
        const std::uint64_t excess = backlog_bytes - std::min(backlog_bytes, (limit - data) / 8);
        memory.wanted_max.bytes = std::max(data - std::min(data, excess), std::min(data, kMinDataBytes));
    }
    const std::uint64_t wanted = memory.wanted_max.bytes;
    const std::uint64_t ceiling = memory.limit_bytes == 0 ? 0 : memory.ceiling_bytes;
    memory.max_bytes = wanted == 0 || ceiling == 0 ? std::max(wanted, ceiling) : std::min(wanted, ceiling);
}

Status check_memory_limit(const Memory& memory, std::uint64_t backlog_bytes) {
    constexpr std::uint64_t kMinPoolBytes = 22 * kSizeMebibyte;
    // With the machine's limit, any explicit maxmemory is accepted, as in Redis. `auto` has left room for the backlog.
    const bool has_large_backlog = memory.wanted_max.is_auto && backlog_bytes > memory.limit_bytes / 2;
    const std::uint64_t limit = !memory.wanted_limit.is_auto ? memory.wanted_limit.bytes
                                : has_large_backlog          ? memory.limit_bytes
                                                             : 0;
    if (limit == 0) return {};
    const std::uint64_t data = std::max(memory.wanted_max.bytes, kMinDataBytes);
    if (data <= limit && backlog_bytes <= limit - data && kMinPoolBytes <= limit - data - backlog_bytes) return {};
    return Error{fmt::format(
        "memory-limit is {} bytes, but the settings need {}: {} for data (maxmemory), {} for repl-backlog-size, and {} "
        "for the program and its clients. Raise memory-limit, or lower one of the others",
        limit, data + backlog_bytes + kMinPoolBytes, data, backlog_bytes, kMinPoolBytes)};
}

}  // namespace keel
