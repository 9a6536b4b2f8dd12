// SPDX-License-Identifier: BSD-3-Clause
//
// The memory limit, eviction, and what is freed in the background.
#pragma once

#include <cstdint>
#include <string>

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

enum class EvictableKeys : std::uint8_t { none, with_ttl, all };

[[nodiscard]] constexpr EvictableKeys evictable_keys(EvictionPolicy policy) {
    switch (policy) {
        case EvictionPolicy::noeviction: return EvictableKeys::none;
        case EvictionPolicy::allkeys_lru:
        case EvictionPolicy::allkeys_lfu:
        case EvictionPolicy::allkeys_random:
        case EvictionPolicy::allkeys_lrm:
        case EvictionPolicy::allkeys_reuse: return EvictableKeys::all;
        default: return EvictableKeys::with_ttl;
    }
}

// The LRM policies: only write commands refresh the age of a key.
[[nodiscard]] constexpr bool ignores_reads(EvictionPolicy policy) {
    return policy == EvictionPolicy::allkeys_lrm || policy == EvictionPolicy::volatile_lrm;
}

struct SizeOrAuto {
    std::uint64_t bytes = 0;
    bool is_auto = false;
};

struct Memory {
    // In force; 0 means none. derive_memory_sizes() computes these two from the next four (conf/memory_sizes.h).
    std::uint64_t max_bytes = 0;    // of the data
    std::uint64_t limit_bytes = 0;  // of the process
    SizeOrAuto wanted_max;          // `maxmemory`; with `auto`, its bytes are derived too
    SizeOrAuto wanted_limit{.is_auto = true};
    std::uint64_t available_bytes = 0;  // the cgroup's limit, or the machine's memory and swap; 0: unknown
    std::uint64_t ceiling_bytes = 0;    // the data that fits into the limit, while memory is short; otherwise 0
    bool uses_overflow_file = true;
    std::string overflow_directory;  // empty: `dir`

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
