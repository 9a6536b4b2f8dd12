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
// RFC 3339, with its mandatory time zone, or "@" and Unix seconds. Digits beyond the millisecond are dropped.
[[nodiscard]] std::optional<UnixMs> parse_time(Bytes text);
// A positive integer with one of the units ms, s, m, h and d, in milliseconds.
[[nodiscard]] std::optional<std::int64_t> parse_duration(Bytes text);

[[nodiscard]] inline UnixMs wall_ms() { return SystemClock{}.wall_ms(); }
[[nodiscard]] inline std::int64_t steady_ms() { return SystemClock{}.steady_us() / 1000; }

}  // namespace keel::backup
