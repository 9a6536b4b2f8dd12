// SPDX-License-Identifier: BSD-3-Clause
//
// No time functions of libc here: they take the time zone lock, which a forked child may find held for ever.
#include "protocol/base/log_line.h"

#include <fmt/core.h>

#include <array>

#include "protocol/base/single_line.h"
#include "protocol/base/utf8.h"

namespace keel {

namespace {

std::string time_text(const LogLine& line, LogTimestamp form) {
    using namespace std::chrono;
    static constexpr const char* kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                              "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const auto utc = floor<milliseconds>(line.at.time_since_epoch());
    if (form == LogTimestamp::milliseconds) return std::to_string(utc.count());
    const sys_time<milliseconds> local{utc + seconds{line.zone_s}};
    const auto day = floor<days>(local);
    const year_month_day date{day};
    const hh_mm_ss time{local - day};
    const std::string clock = fmt::format("{:02}:{:02}:{:02}.{:03}", time.hours().count(), time.minutes().count(),
                                          time.seconds().count(), time.subseconds().count());
    const auto month = static_cast<unsigned>(date.month());
    const auto day_of_month = static_cast<unsigned>(date.day());
    const int year = static_cast<int>(date.year());
    if (form == LogTimestamp::legacy)
        return fmt::format("{:02} {} {} {}", day_of_month, kMonths[month - 1], year, clock);
    const int zone_min = std::abs(line.zone_s) / 60;
    return fmt::format("{:04}-{:02}-{:02}T{}{}{:02}:{:02}", year, month, day_of_month, clock,
                       line.zone_s < 0 ? '-' : '+', zone_min / 60, zone_min % 60);
}

// As a JSON string, which readers of logfmt understand, too.
std::string in_quotes(Bytes text) {
    std::string out = "\"";
    while (!text.empty()) {
        const std::size_t size = utf8_character_size(text);
        const char c = text.front();
        if (size == 0)
            out += "\\ufffd";
        else if (c == '"' || c == '\\')
            (out += '\\') += c;
        else if (c == '\n')
            out += "\\n";
        else if (static_cast<unsigned char>(c) < ' ' || c == '\x7f')
            out += fmt::format("\\u{:04x}", static_cast<unsigned>(c));
        else
            out += text.substr(0, size);
        text.remove_prefix(std::max<std::size_t>(size, 1));
    }
    return out += '"';
}

Bytes role_name(char role) {
    switch (role) {
        case 'S': return "replica";
        case 'C': return "RDB/AOF";
        case 'X': return "sentinel";
        default: return "primary";
    }
}

}  // namespace

std::string log_line(const LogLine& line, LogFormat format, LogTimestamp timestamp) {
    static constexpr std::array<const char*, 4> kLevels = {"debug", "verbose", "notice", "warning"};
    const std::string time = time_text(line, timestamp);
    if (format == LogFormat::legacy)
        return fmt::format("{}:{} {} {} {}\n", line.pid, line.role, time, ".-*#"[line.level], single_line(line.text));
    const char* const form =
        format == LogFormat::json
            ? "{{\"pid\":{},\"role\":\"{}\",\"timestamp\":\"{}\",\"level\":\"{}\",\"message\":{}}}\n"
            : "pid={} role={} timestamp=\"{}\" level={} message={}\n";
    return fmt::format(fmt::runtime(form), line.pid, role_name(line.role), time, kLevels.at(line.level),
                       in_quotes(line.text));
}

}  // namespace keel
