// SPDX-License-Identifier: BSD-3-Clause
//
// State and constants that all groups of a Sentinel share.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "replication/position.h"

namespace keel::sentinel {

inline constexpr std::int64_t kMsUs = 1000;
inline constexpr std::int64_t kSecondUs = 1'000'000;
// The intervals of Sentinel::tick().
inline constexpr std::int64_t kTickUs = kSecondUs / 10;
inline constexpr std::int64_t kFailoverTickUs = kSecondUs / 50;
inline constexpr std::size_t kMaxSentinels = 100;  // per group

// SENTINEL DEBUG shows and changes them.
struct Times {
    std::int64_t info_ms = 10'000;
    std::int64_t ping_ms = 1000;  // a fifth of `down-after-milliseconds`, if that is less
    std::int64_t ask_ms = 1000;   // IS-MASTER-DOWN-BY-ADDR
    std::int64_t publish_ms = 2000;
    std::int64_t default_down_after_ms = 30'000;
    std::int64_t default_failover_timeout_ms = 180'000;
    std::int64_t tilt_trigger_ms = 2000;
    std::int64_t tilt_ms = 3000;
    std::int64_t reconf_timeout_ms = 10'000;  // for a replica to accept the new primary
    std::int64_t min_link_reconnect_ms = 15'000;
    std::int64_t election_ms = 2000;
    std::int64_t script_max_runtime_ms = 60'000;
    std::int64_t script_retry_delay_ms = 30'000;
};

struct Common {
    std::string id;
    std::uint64_t epoch = 0;  // the current epoch
    std::uint64_t next_number = 1;
    Times times;
    std::set<std::string> announced;  // "ip port" in the hello messages of this Sentinel

    [[nodiscard]] bool has_announced(const repl::Address& address) const {
        return announced.contains(address.host + " " + std::to_string(address.port));
    }
};

}  // namespace keel::sentinel
