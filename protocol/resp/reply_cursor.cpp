// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/resp/reply_cursor.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "protocol/base/number.h"

namespace keel {

std::size_t ReplyFramer::feed(Bytes input) {
    std::size_t at = 0;
    while (at < input.size() && !has_failed_ && !is_complete()) {
        if (text_bytes_ != 0) {
            const std::size_t taken = std::min<std::size_t>(text_bytes_, input.size() - at);
            text_bytes_ -= taken;
            at += taken;
            continue;
        }
        const std::size_t end = input.find('\r', at);
        if (end >= input.size() - 1) break;
        has_failed_ = end == at || input[end + 1] != '\n';
        if (!has_failed_) begin_value(input.substr(at, end - at));
        at = end + 2;
    }
    return at;
}

void ReplyFramer::begin_value(Bytes line) {
    constexpr std::uint64_t kMaxLength = std::uint64_t{1} << 40;
    --values_;
    const auto length = [&] {
        const std::uint64_t value = parse_unsigned(line.substr(1)).value_or(kMaxLength);
        has_failed_ = value >= kMaxLength || values_ >= kMaxLength;
        return value;
    };
    if (line == "$-1" || line == "*-1") return;
    switch (line.front()) {
        case '$':
        case '=': text_bytes_ = length() + 2; break;
        case '*':
        case '~': values_ += length(); break;
        case '%': values_ += 2 * length(); break;
        default: has_failed_ = Bytes{":+-,_#("}.find(line.front()) == Bytes::npos;
    }
}

void ReplyCursor::fail() {
    rest_ = {};
    has_failed_ = true;
}

// Without its type. There must be one.
Bytes ReplyCursor::line() {
    const std::size_t end = rest_.find('\r', 1);
    if (end < rest_.size() - 1) return std::exchange(rest_, rest_.substr(end + 2)).substr(1, end - 1);
    fail();
    return {};
}

std::size_t ReplyCursor::aggregate() {
    if (const char kind = type(); kind == '*' || kind == '~' || kind == '%') {
        const std::size_t width = kind == '%' ? 2 : 1;
        const auto count = parse_unsigned(line());
        if (count && *count <= rest_.size() / 3 / width) return width * *count;
    }
    fail();
    return 0;
}

Bytes ReplyCursor::text() {
    const char kind = type();
    if (kind == ':' || kind == '+' || kind == ',' || kind == '-') return line();
    const auto size = kind == '$' ? parse_unsigned(line()) : std::nullopt;
    if (size && rest_.size() >= 2 && *size <= rest_.size() - 2)
        return std::exchange(rest_, rest_.substr(*size + 2)).substr(0, *size);
    fail();
    return {};
}

std::int64_t ReplyCursor::integer() {
    const auto value = parse_integer(text());
    if (!value) fail();
    return value.value_or(0);
}

double ReplyCursor::number() {
    const Bytes digits = text();
    double value = 0;
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), value);
    if (error == std::errc{} && end == digits.end()) return value;
    fail();
    return 0;
}

bool ReplyCursor::accept_null() {
    if (type() != '_' && !rest_.starts_with("$-") && !rest_.starts_with("*-")) return false;
    line();
    return true;
}

Bytes ReplyCursor::raw() {
    ReplyFramer framer;
    const std::size_t size = framer.feed(rest_);
    if (framer.is_complete()) return std::exchange(rest_, rest_.substr(size)).substr(0, size);
    fail();
    return {};
}

}  // namespace keel
