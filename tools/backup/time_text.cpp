// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/time_text.h"

#include <fmt/core.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "protocol/base/number.h"

namespace keel::backup {

namespace {

Bytes take_digits(Bytes& text) {
    const Bytes digits = text.substr(0, text.find_first_not_of("0123456789"));
    text.remove_prefix(digits.size());
    return digits;
}

std::int64_t take_milliseconds(Bytes& text) {
    if (!text.starts_with('.') && !text.starts_with(',')) return 0;
    text.remove_prefix(1);
    const Bytes digits = take_digits(text);
    std::int64_t milliseconds = 0;
    for (std::size_t i = 0; i < 3; ++i) milliseconds = milliseconds * 10 + (i < digits.size() ? digits[i] - '0' : 0);
    return milliseconds;
}

std::optional<UnixMs> parse_unix_time(Bytes text) {
    constexpr std::int64_t kYear10000 = 253'402'300'800;
    const auto seconds = parse_integer(take_digits(text));
    const std::int64_t milliseconds = take_milliseconds(text);
    if (!seconds || *seconds >= kYear10000 || !text.empty()) return std::nullopt;
    return *seconds * 1000 + milliseconds;
}

}  // namespace

std::string time_text(UnixMs time) {
    const std::time_t seconds = time / 1000;
    std::tm utc{};
    ::gmtime_r(&seconds, &utc);
    return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", utc.tm_year + 1900, utc.tm_mon + 1, utc.tm_mday,
                       utc.tm_hour, utc.tm_min, utc.tm_sec, time % 1000);
}

std::optional<UnixMs> parse_time(Bytes text) {
    if (text.starts_with('@')) return parse_unix_time(text.substr(1));
    std::string normalized = upper(text);
    if (normalized.ends_with("UTC")) normalized.replace(normalized.size() - 3, 3, "Z");
    std::replace(normalized.begin(), normalized.end(), 'T', ' ');
    std::tm fields{};
    const char* end = ::strptime(normalized.c_str(), "%Y-%m-%d %H:%M:%S", &fields);
    if (end == nullptr) return std::nullopt;
    Bytes rest = end;
    const std::int64_t milliseconds = take_milliseconds(rest);
    std::tm zone{};
    end = ::strptime(rest.data(), "%z", &zone);
    if (end == nullptr || *end != '\0') return std::nullopt;
    const int day = fields.tm_mday;
    const std::time_t seconds = ::timegm(&fields) - zone.tm_gmtoff;  // turns 30 February into a day of March
    if (fields.tm_mday != day || seconds < 0) return std::nullopt;
    return seconds * 1000 + milliseconds;
}

std::optional<std::int64_t> parse_duration(Bytes text) {
    constexpr std::pair<Bytes, std::int64_t> kUnits[] = {
        {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}};
    const std::int64_t count = parse_integer(take_digits(text)).value_or(0);
    if (count <= 0 || count > 1'000'000'000) return std::nullopt;
    for (const auto& [unit, milliseconds] : kUnits) {
        if (text == unit) return count * milliseconds;  // "6M" could mean months
    }
    return std::nullopt;
}

}  // namespace keel::backup
