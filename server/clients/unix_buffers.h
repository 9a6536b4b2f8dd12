// SPDX-License-Identifier: BSD-3-Clause
//
// The send buffers of clients on the Unix socket. The kernel charges what a client has not read to the server's cgroup,
// and kills the server for it, whereas TCP only slows down. One iteration can fill all buffers, so they are bounded in
// advance: the more such clients there are, the smaller is the buffer of a new one.
//
// Invariant: a client gets a size only while fewer clients are connected than that size and the larger ones allow.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

namespace keel::unix_buffers {

// As getsockopt() reports them. The first is the default of Linux, and the last its minimum.
inline constexpr std::array<std::uint64_t, 3> kSizes{212'992, 32'768, 4608};

// Each size but the last may take a 64th of the limit.
[[nodiscard]] constexpr std::uint64_t max_clients(std::uint64_t size, std::uint64_t limit_bytes) {
    return size == kSizes.back() ? UINT64_MAX : limit_bytes / 64 / size;
}

// For a new client beside that many others.
[[nodiscard]] constexpr std::uint64_t next_size(std::uint64_t clients, std::uint64_t limit_bytes) {
    for (const std::uint64_t size : kSizes) {
        if (clients < max_clients(size, limit_bytes)) return size;
        clients -= max_clients(size, limit_bytes);
    }
    return kSizes.back();
}

// An upper bound of the kernel's memory for them. The last packet can exceed a buffer.
[[nodiscard]] constexpr std::uint64_t total_bytes(std::uint64_t clients, std::uint64_t limit_bytes) {
    constexpr std::uint64_t kMaxPacketBytes = 36 << 10;
    std::uint64_t bytes = 0;
    for (const std::uint64_t size : kSizes) {
        const std::uint64_t count = std::min(clients, max_clients(size, limit_bytes));
        bytes += count * (size + std::min(size / 2, kMaxPacketBytes));
        clients -= count;
    }
    return bytes;
}

}  // namespace keel::unix_buffers
