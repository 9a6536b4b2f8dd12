// SPDX-License-Identifier: BSD-3-Clause
//
// How a replica learns that a Redis or Valkey primary has restarted without its data. A keel primary says so in its
// greeting. For the others, the replica reads INFO on the connection on which it would send PSYNC.
//
// Many primaries once started empty, so that alone proves no loss. The replica's position must be unknown to the primary,
// and not behind it: a new replication ID without a restart, as after `repl-backlog-ttl`, keeps the offset.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "protocol/base/number.h"
#include "replication/history.h"

namespace keel::repl {

// From this `replica-keep-data-time` on, a replica also keeps its data if may_have_lost_writes(). keel-migrate uses that.
inline constexpr std::int32_t kStrictKeepDataS = 1'000'000'000;
// While keel is the target of keel-migrate, that setting is its own value plus kKeepDataMarkS, so that any run of the
// tool can restore it. An own value of kLongKeepDataS or more is left alone.
inline constexpr std::int32_t kKeepDataMarkS = 1'500'000'000;
inline constexpr std::int32_t kLongKeepDataS = 100'000'000;

// Nothing unless a migration has extended the time.
[[nodiscard]] inline std::optional<std::int32_t> unmarked_keep_data_time(std::int64_t time_s) {
    if (time_s < kKeepDataMarkS || time_s >= kKeepDataMarkS + kLongKeepDataS) return std::nullopt;
    return static_cast<std::int32_t>(time_s - kKeepDataMarkS);
}

[[nodiscard]] inline Bytes info_field(Bytes info, Bytes name) {
    for (Bytes rest = info; !rest.empty();) {
        Bytes line = take_word(rest, '\n');
        if (take_word(line, ':') == name) return take_word(line, '\r');
    }
    return {};
}

// An AOF that was rewritten since the start may have been enabled only after a restart from a snapshot.
[[nodiscard]] inline bool may_have_started_without_aof(Bytes aof_enabled, Bytes aof_rewrites) {
    return aof_enabled == "0" || parse_integer(aof_rewrites).value_or(0) != 0;
}

[[nodiscard]] inline std::uint64_t count_keys_in_info(Bytes info) {
    std::uint64_t keys = 0;
    for (Bytes rest = info; !rest.empty();) {
        Bytes line = take_word(rest, '\n');
        const Bytes name = take_word(line, '=');
        if (name.starts_with("db") && name.ends_with(":keys"))
            keys += static_cast<std::uint64_t>(parse_integer(take_word(line, ',')).value_or(0));
    }
    return keys;
}

// Whether the primary cannot show that it has the writes up to `own`, as after a restart from a snapshot. A restart from
// an AOF never shows that, so it counts only if most keys are gone: the AOF may have been enabled in the file, or lost.
[[nodiscard]] inline bool may_have_lost_writes(Bytes info, const Position& own, std::uint64_t own_keys) {
    const auto field = [info](Bytes name) { return info_field(info, name); };
    const auto reaches = [&](Bytes name, std::uint64_t offset) {
        return std::cmp_greater_equal(parse_integer(field(name)).value_or(-1), offset);
    };
    if (field("role") != "master") return false;
    if (!may_have_started_without_aof(field("aof_enabled"), field("aof_rewrites")) &&
        2 * count_keys_in_info(info) >= own_keys)
        return false;
    if (field("master_replid") == own.id) return !reaches("master_repl_offset", own.offset);
    return field("master_replid2") != own.id || !reaches("second_repl_offset", own.offset + 1);
}

// The primary's replication ID if it has lost the data up to `own`, and otherwise empty. `earlier_id` is the previous
// result, which holds although clients have written since.
[[nodiscard]] inline Bytes emptied_history_id(Bytes info, const Position& own, Bytes earlier_id) {
    const auto field = [info](Bytes name) { return info_field(info, name); };
    const Bytes id = field("master_replid");
    if (field("role") != "master" || id == own.id || field("master_replid2") == own.id) return {};
    if (id == earlier_id) return id;
    const std::int64_t offset = parse_integer(field("master_repl_offset")).value_or(INT64_MAX);
    if (offset != 0 && std::cmp_greater_equal(offset, own.offset)) return {};
    // Redis does not count the keys that it loads from the commands of an AOF.
    const bool loaded_nothing = field("aof_enabled") == "0" && field("rdb_last_load_keys_loaded") == "0";
    return loaded_nothing || !info.contains(":keys=") ? id : Bytes{};
}

}  // namespace keel::repl
