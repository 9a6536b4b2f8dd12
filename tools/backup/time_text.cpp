// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/time_text.h"

#include <fmt/core.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "protocol/base/number.h"
#include "tools/client/fields.h"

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

// `text` must be followed by a zero byte.
bool take_layout(Bytes& text, const char* layout, std::tm& fields) {
    std::tm parsed = fields;
    const char* const end = ::strptime(text.data(), layout, &parsed);
    if (end == nullptr) return false;
    fields = parsed;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return true;
}

// Nothing for a time that the local zone skips or repeats, unless `abbreviation` tells which one is meant.
std::optional<std::time_t> local_seconds(const std::tm& fields, Bytes abbreviation) {
    std::optional<std::time_t> found;
    for (const int is_summer : {0, 1}) {
        std::tm local = fields;
        local.tm_isdst = is_summer;
        const std::time_t seconds = std::mktime(&local);
        if (seconds < 0 || local.tm_isdst != is_summer || local.tm_mday != fields.tm_mday) continue;
        if (!abbreviation.empty() && !equal_nocase(abbreviation, local.tm_zone)) continue;
        if (found) return std::nullopt;
        found = seconds;
    }
    return found;
}

std::optional<std::time_t> unix_seconds(std::tm fields, const std::string& zone) {
    std::tm offset{};
    Bytes rest = zone;
    if (zone != "UTC" && zone != "GMT" && (!take_layout(rest, "%z", offset) || !rest.empty()))
        return local_seconds(fields, zone);
    const int day = fields.tm_mday;
    const std::time_t seconds = ::timegm(&fields) - offset.tm_gmtoff;  // turns 30 February into a day of March
    return fields.tm_mday == day && seconds >= 0 ? std::optional{seconds} : std::nullopt;
}

// In upper case.
std::optional<UnixMs> parse_calendar_time(const std::string& text) {
    Bytes rest = text;
    std::tm fields{};
    if (!take_layout(rest, "%a,", fields)) take_layout(rest, "%a", fields);
    const bool is_iso = take_layout(rest, "%Y-%m-%dT", fields) || take_layout(rest, "%Y-%m-%d", fields);
    const bool is_log_layout = !is_iso && take_layout(rest, "%d %b %Y", fields);
    const bool ends_with_year = !is_iso && !is_log_layout;
    if ((ends_with_year && !take_layout(rest, " %b %d", fields)) || !take_layout(rest, "%H:%M", fields))
        return std::nullopt;
    const std::int64_t milliseconds = take_layout(rest, ":%S", fields) ? take_milliseconds(rest) : 0;

    std::vector<Bytes> words = client::split(rest, " ");
    if (!words.empty() && (words[0] == "AM" || words[0] == "PM")) {
        if (fields.tm_hour < 1 || fields.tm_hour > 12) return std::nullopt;
        fields.tm_hour = fields.tm_hour % 12 + (words[0] == "PM" ? 12 : 0);
        words.erase(words.begin());
    }
    if (ends_with_year) {
        const std::int64_t year = words.empty() ? 0 : parse_integer(words.back()).value_or(0);
        if (year < 1970 || year > 9999) return std::nullopt;
        fields.tm_year = static_cast<int>(year - 1900);
        words.pop_back();
    }
    if (words.size() > 1 || (words.empty() && !is_log_layout)) return std::nullopt;
    const auto seconds = unix_seconds(fields, std::string{words.empty() ? "" : words[0]});
    return seconds ? std::optional<UnixMs>{*seconds * 1000 + milliseconds} : std::nullopt;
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
    // Other lengths are more likely a year, or a date such as 20260305.
    const std::size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
    if (digits == 10) return parse_unix_time(text);
    if (digits == 13) return parse_integer(text);
    return parse_calendar_time(upper(text));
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
