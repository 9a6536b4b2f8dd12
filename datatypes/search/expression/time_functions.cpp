// SPDX-License-Identifier: BSD-3-Clause
//
// Functions of Unix timestamps in seconds. Dates are in UTC. What is not a valid time gives null.
#include <array>
#include <cmath>
#include <ctime>

#include "datatypes/search/expression/functions.h"

namespace keel::search::expression {
namespace {

constexpr std::size_t kMaxTimeBytes = 1024;

std::optional<std::tm> to_calendar(std::optional<double> timestamp) {
    constexpr double kMaxTimestamp = 1e16;  // the year fits an int
    if (!timestamp || !(std::abs(*timestamp) < kMaxTimestamp)) return std::nullopt;
    const auto seconds = static_cast<std::time_t>(*timestamp);
    std::tm calendar{};
    if (gmtime_r(&seconds, &calendar) == nullptr) return std::nullopt;
    return calendar;
}

std::optional<std::tm> to_calendar_since_1970(const Value& value) {
    const auto timestamp = value.to_number();
    return timestamp >= 0.0 ? to_calendar(timestamp) : std::nullopt;
}

template <int std::tm::*kPart, int kBase = 0>
Result<Value> extract_part(Operands operands) {
    const auto calendar = to_calendar_since_1970(operands[0]);
    return calendar ? Value{static_cast<double>((*calendar).*kPart + kBase)} : Value::null();
}

template <int kPeriodSeconds>
Result<Value> round_to_period(Operands operands) {
    const auto timestamp = operands[0].to_number();
    if (!timestamp || *timestamp < 0 || !std::isfinite(*timestamp)) return Value::null();
    return Value{std::floor(*timestamp / kPeriodSeconds) * kPeriodSeconds};
}

Result<Value> round_to_month(Operands operands) {
    auto calendar = to_calendar_since_1970(operands[0]);
    if (!calendar) return Value::null();
    calendar->tm_mday = 1;
    calendar->tm_hour = calendar->tm_min = calendar->tm_sec = 0;
    return Value{static_cast<double>(timegm(&*calendar))};
}

Result<std::string> time_format_of(Operands operands) {
    static constexpr ErrorText kFormatTooLong{"The time format is longer than 1024 bytes"};
    if (operands.size() == 1) return std::string{"%FT%TZ"};
    if (!operands[1].is_string()) return kExpectedString;
    if (operands[1].bytes() > kMaxTimeBytes) return kFormatTooLong;
    return std::string{operands[1].string()};
}

Result<Value> format_time(Operands operands) {
    KEEL_TRY(const std::string format, time_format_of(operands));
    const auto calendar = to_calendar(operands[0].to_number());
    if (!calendar) return Value::null();
    std::array<char, kMaxTimeBytes> text{};
    const std::size_t size = std::strftime(text.data(), text.size(), format.c_str(), &*calendar);
    return size == 0 ? Value::null() : Value{Bytes{text.data(), size}};
}

Result<Value> parse_time(Operands operands) {
    if (!operands[0].is_string()) return kExpectedString;
    KEEL_TRY(const std::string format, time_format_of(operands));
    const std::string text{operands[0].string().substr(0, kMaxTimeBytes)};
    std::tm calendar{};
    if (strptime(text.c_str(), format.c_str(), &calendar) == nullptr) return Value::null();
    const auto zone_seconds = calendar.tm_gmtoff;  // timegm() resets it
    return Value{static_cast<double>(timegm(&calendar) - zone_seconds)};
}

constexpr Function kTimeFunctions[] = {
    {"timefmt", 1, 2, format_time},
    {"parsetime", 1, 2, parse_time},
    {"minute", 1, 1, round_to_period<60>},
    {"hour", 1, 1, round_to_period<60 * 60>},
    {"day", 1, 1, round_to_period<24 * 60 * 60>},
    {"month", 1, 1, round_to_month},
    {"dayofweek", 1, 1, extract_part<&std::tm::tm_wday>},
    {"dayofmonth", 1, 1, extract_part<&std::tm::tm_mday>},
    {"dayofyear", 1, 1, extract_part<&std::tm::tm_yday>},
    {"monthofyear", 1, 1, extract_part<&std::tm::tm_mon>},
    {"year", 1, 1, extract_part<&std::tm::tm_year, 1900>},
};

}  // namespace

std::span<const Function> time_functions() { return kTimeFunctions; }

}  // namespace keel::search::expression
