// SPDX-License-Identifier: BSD-3-Clause
//
// The memory limit, eviction, and what is freed in the background.
#pragma once

#include <cstdint>

namespace keel {

enum class EvictionPolicy : std::uint8_t {
    volatile_lru,
    volatile_lfu,
    volatile_random,
    volatile_ttl,
    volatile_lrm,
    allkeys_lru,
    allkeys_lfu,
    allkeys_random,
    allkeys_lrm,
    noeviction,
    volatile_reuse,
    allkeys_reuse
};

struct Memory {
    std::uint64_t max_bytes = 0;  // 0: no limit
    EvictionPolicy policy = EvictionPolicy::noeviction;
    std::int32_t samples = 5;
    std::int32_t eviction_tenacity = 10;  // 0 to 100: how long one call may evict
    std::int32_t lfu_log_factor = 10;
    std::int32_t lfu_decay_minutes = 1;
    std::int32_t active_expire_effort = 1;  // 1 to 10
    bool lazy_eviction = true;              // free in the background: what was evicted,
    bool lazy_expire = true;                //   what expired,
    bool lazy_server_del = true;            //   what a command replaced,
    bool lazy_user_del = true;              //   what DEL deleted,
    bool lazy_user_flush = true;            //   what FLUSHALL and FLUSHDB emptied
    bool jemalloc_bg_thread = true;
};

}  // namespace keel
