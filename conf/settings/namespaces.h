// SPDX-License-Identifier: BSD-3-Clause
//
// The key prefixes that have their own memory limit, eviction policy and consistency level.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conf/settings/consistency_level.h"
#include "conf/settings/memory.h"

namespace keel {

inline constexpr Bytes kDefaultNamespace = "default";

struct NamespaceSettings {
    std::string name{};
    std::string prefix{};
    std::int32_t db = 0;
    std::uint64_t max_bytes = 0;  // 0: no limit of its own
    std::optional<EvictionPolicy> policy{};
    ConsistencyLevel level = ConsistencyLevel::eventual;
    bool is_ordered = false;
    bool survives_flush = false;  // `flush no`
    std::string feed_key{};       // empty: no feed
    std::vector<std::string> feed_groups{};
    std::uint64_t feed_value_bytes = 0;

    [[nodiscard]] bool has_feed() const { return !feed_key.empty(); }
    // Its keys must never be evicted.
    [[nodiscard]] bool is_durable() const { return level != ConsistencyLevel::eventual || has_feed(); }
    [[nodiscard]] EvictionPolicy policy_under(const Memory& server) const {
        return policy.value_or(is_durable() ? EvictionPolicy::noeviction : server.policy);
    }
    // In cluster mode, each slot's stream has this prefix.
    [[nodiscard]] std::string slot_feed_prefix() const { return feed_key + '{'; }
};

struct NamespaceList {
    std::vector<NamespaceSettings> all;
};

}  // namespace keel
