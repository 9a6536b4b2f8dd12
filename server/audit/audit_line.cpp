// SPDX-License-Identifier: BSD-3-Clause
#include "server/audit/audit_line.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>

namespace keel {

namespace {

constexpr auto kNeedsAuditEscape = [](unsigned char byte) {
    return byte < ' ' || byte > '~' || byte == '"' || byte == '\\';
};

Bytes formatted_digits(const fmt::format_int& number) { return {number.data(), number.size()}; }

}  // namespace

void AuditFields::append_name(Bytes name) {
    text_ += ',';
    text_ += '"';
    text_ += name;
    text_ += '"';
    text_ += ':';
}

void AuditFields::append_string(Bytes value) {
    constexpr Bytes kHexDigits = "0123456789abcdef";
    is_truncated_ = is_truncated_ || value.size() > kMaxStringBytes;
    value = value.substr(0, kMaxStringBytes);
    text_ += '"';
    for (;;) {
        const auto plain = static_cast<std::size_t>(std::ranges::find_if(value, kNeedsAuditEscape) - value.begin());
        text_ += value.substr(0, plain);
        if (plain == value.size()) break;
        const auto byte = static_cast<unsigned char>(value[plain]);
        if (byte == '"')
            text_ += R"(\")";
        else
            text_.append({'\\', '\\', 'x', kHexDigits[byte / 16U], kHexDigits[byte % 16U]});
        value.remove_prefix(plain + 1);
    }
    text_ += '"';
}

void AuditFields::add_string(Bytes name, Bytes value) {
    append_name(name);
    append_string(value);
}

void AuditFields::add_integer(Bytes name, std::int64_t value) {
    append_name(name);
    text_ += formatted_digits(fmt::format_int{value});
}

void AuditFields::add_null(Bytes name) {
    append_name(name);
    text_ += "null";
}

void AuditFields::add_list(Bytes name, std::span<const Bytes> values) {
    append_name(name);
    text_ += '[';
    const std::size_t limit = text_.size() + kMaxListBytes;
    std::size_t count = 0;
    for (; count < values.size() && text_.size() < limit; ++count) {
        if (count != 0) text_ += ',';
        append_string(values[count]);
    }
    is_truncated_ = is_truncated_ || count < values.size();
    text_ += ']';
}

void AuditFields::add_outcome(Bytes outcome, Bytes error_code) {
    add_string("outcome", outcome);
    if (!error_code.empty()) add_string("error", error_code);
    if (is_truncated_) text_ += R"(,"truncated":true)";
}

Bytes AuditLineFormatter::format(std::uint64_t sequence, std::int64_t unix_us, const AuditFields& fields) {
    constexpr std::int64_t kUsPerSecond = 1'000'000;
    if (unix_us / kUsPerSecond != cached_second_) {
        cached_second_ = unix_us / kUsPerSecond;
        const std::time_t second = cached_second_;
        std::tm utc{};
        gmtime_r(&second, &utc);
        cached_time_ = fmt::format(R"(,"time":"{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.)", utc.tm_year + 1900,
                                   utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec);
    }
    line_ = R"({"seq":)";
    line_ += formatted_digits(fmt::format_int{sequence});
    line_ += cached_time_;
    line_ += formatted_digits(fmt::format_int{kUsPerSecond + unix_us % kUsPerSecond}).substr(1);  // with leading zeros
    line_ += R"(Z")";
    line_ += fields.text();
    line_ += "}\n";
    return line_;
}

}  // namespace keel
