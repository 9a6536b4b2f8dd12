// SPDX-License-Identifier: BSD-3-Clause
//
// Clients: how many there may be, and how much each may take.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace keel {

// At the hard limit a client is dropped at once, at the soft one after soft_s seconds above it. 0: no limit.
struct OutputLimit {
    std::uint64_t hard_bytes = 0;
    std::uint64_t soft_bytes = 0;
    std::int64_t soft_s = 0;
    bool operator==(const OutputLimit&) const = default;
};

// A number of bytes, or a share of another number of bytes.
struct BytesOrPercent {
    std::uint64_t bytes = 0;
    std::uint32_t percent = 0;  // 1 to 100: then `bytes` is 0
    [[nodiscard]] std::uint64_t of(std::uint64_t whole_bytes) const {
        return percent == 0 ? bytes : whole_bytes / 100 * percent + whole_bytes % 100 * percent / 100;
    }
};

// What one ACL user may take of this node. 0: no limit.
struct UserLimit {
    static constexpr std::uint64_t kDefaultWeight = 10;

    std::uint64_t weight = kDefaultWeight;
    std::uint64_t cpu_percent = 0;
    std::uint64_t requests_per_s = 0;
    std::uint64_t bytes_per_s = 0;
    std::uint64_t connections = 0;

    [[nodiscard]] bool has_ceiling() const { return cpu_percent != 0 || requests_per_s != 0 || bytes_per_s != 0; }
    bool operator==(const UserLimit&) const = default;
};
using UserLimits = std::map<std::string, UserLimit, std::less<>>;  // by user name

struct Clients {
    std::uint32_t max_clients = 10000;
    std::int32_t idle_timeout_s = 0;  // 0: never
    OutputLimit normal_output;
    OutputLimit replica_output{256ULL << 20, 64ULL << 20, 60};
    OutputLimit pubsub_output{32ULL << 20, 8ULL << 20, 60};
    std::uint64_t query_buffer_limit_bytes = 1ULL << 30;
    std::uint64_t max_bulk_bytes = 512ULL << 20;  // the longest argument
    BytesOrPercent max_memory;                    // of all clients together; a share is one of maxmemory
    std::uint64_t tracking_table_max_keys = 1'000'000;
    UserLimits user_limits;
};

}  // namespace keel
