// SPDX-License-Identifier: BSD-3-Clause
//
// Snapshots (RDB files).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace keel {

struct SavePoint {
    std::int64_t seconds = 0;
    std::int64_t changes = 0;
    bool operator==(const SavePoint&) const = default;
};

struct Snapshot {
    std::vector<SavePoint> save{{3600, 1}, {300, 100}, {60, 10000}};
    std::string file = "dump.rdb";
    enum class Method : std::uint8_t { fork, forkless, automatic } method = Method::automatic;
    std::uint64_t buffer_limit_bytes = 0;  // 0: by the size of the data
    std::int32_t stall_timeout_s = 10;
    bool compression = true;
    bool checksum = true;
    bool stop_writes_on_error = true;
    bool incremental_fsync = true;
    bool delete_sync_files = false;
    enum class Sanitize : std::uint8_t { no, yes, clients } sanitize_payload = Sanitize::no;
    enum class VersionCheck : std::uint8_t { strict, relaxed } version_check = VersionCheck::strict;
    enum class CompatibleWith : std::uint8_t {
        oldest,  // whatever is the oldest that can hold the data
        redis70,
        redis72,
        redis74,
        redis88,
        valkey9,
        oldest_up_to_redis86  // not a value of the setting: for keel replicas without XNACK
    } compatible_with = CompatibleWith::oldest;
    std::int32_t key_save_delay_us = 0;  // tests: a pause after each key; below 0: one in -n keys
    std::int32_t key_load_delay_us = 0;
    std::int64_t load_events_interval_bytes = 2 << 20;
};

}  // namespace keel
