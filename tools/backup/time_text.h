// SPDX-License-Identifier: BSD-3-Clause
//
// Times and durations as the user writes and reads them.
#pragma once

#include <optional>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

namespace keel::backup {

// "2026-03-05T14:32:10.000Z"
[[nodiscard]] std::string time_text(UnixMs time);
// Seconds and a weekday are optional, and digits beyond the millisecond are dropped.
//
//     2026-03-05T14:32:10.250+01:00             RFC 3339
//     Thu Mar  5 14:32:10 UTC 2026              date
//     Thu 05 Mar 2026 02:32:10 PM CET           date, RFC 5322 and the server's log. Without a zone, it is local time
//     @1772717530, 1772717530, 1772717530250    Unix seconds or milliseconds
//
// A zone is an offset, Z, UTC, GMT, or the abbreviation of the local zone at that time.
[[nodiscard]] std::optional<UnixMs> parse_time(Bytes text);
// A positive integer with one of the units ms, s, m, h and d, in milliseconds.
[[nodiscard]] std::optional<std::int64_t> parse_duration(Bytes text);

[[nodiscard]] inline UnixMs wall_ms() { return SystemClock{}.wall_ms(); }
[[nodiscard]] inline std::int64_t steady_ms() { return SystemClock{}.steady_us() / 1000; }

}  // namespace keel::backup
