// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/json_fields.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

namespace keel::vector_set {

namespace {

bool is_json_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

std::size_t container_length(Bytes text) {
    const char closing = text.front() == '{' ? '}' : ']';
    std::size_t depth = 0;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == text.front()) ++depth;
        if (text[at] == closing && --depth == 0) return at + 1;
        if (text[at] != '"') continue;
        const std::size_t length = quoted_length(text.substr(at));
        if (length == 0) break;
        at += length - 1;
    }
    return 0;
}

std::size_t value_length(Bytes text) {
    if (text.empty()) return 0;
    if (text.front() == '"') return quoted_length(text);
    if (text.front() == '{' || text.front() == '[') return container_length(text);
    for (const Bytes word : {Bytes{"true"}, Bytes{"false"}, Bytes{"null"}}) {
        if (text.starts_with(word)) return word.size();
    }
    const auto is_numeric = [](char c) {
        return (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '+' || c == 'e' || c == 'E';
    };
    return static_cast<std::size_t>(std::ranges::find_if_not(text, is_numeric) - text.begin());
}

// Takes \uXXXX from the front, if its value is within the bounds.
std::optional<std::uint32_t> take_code_unit(Bytes& text, std::uint32_t min, std::uint32_t max) {
    std::uint32_t unit = 0;
    if (text.size() < 6 || !text.starts_with("\\u")) return std::nullopt;
    if (std::from_chars(text.data() + 2, text.data() + 6, unit, 16).ptr != text.data() + 6 || unit < min || unit > max)
        return std::nullopt;
    text.remove_prefix(6);
    return unit;
}

void append_utf8(std::string& out, std::uint32_t code) {
    if (code < 0x80) return out.push_back(static_cast<char>(code));
    unsigned following = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    out += static_cast<char>(0xFF80U >> following | code >> 6 * following);
    while (following-- > 0) out += static_cast<char>(0x80 | (code >> 6 * following & 0x3F));
}

}  // namespace

Bytes without_leading_space(Bytes text) { return {std::ranges::find_if_not(text, is_json_space), text.end()}; }

std::size_t quoted_length(Bytes text) {
    for (std::size_t at = 1; at < text.size(); ++at) {
        if (text[at] == text.front()) return at + 1;
        if (text[at] == '\\') ++at;
    }
    return 0;
}

std::string unescape_json(Bytes quoted) {
    constexpr Bytes kLetters = "bfnrt";
    constexpr Bytes kControls = "\b\f\n\r\t";
    std::string out;
    for (Bytes rest = quoted.substr(1, quoted.size() - 2); !rest.empty();) {
        if (const auto unit = take_code_unit(rest, 0, 0xFFFF)) {
            const auto low = *unit >> 10 == 0xD800 >> 10 ? take_code_unit(rest, 0xDC00, 0xDFFF) : std::nullopt;
            append_utf8(out, low ? 0x10000 + (*unit % 1024 << 10) + *low % 1024 : *unit);
        } else if (rest.front() == '\\') {
            const std::size_t known = kLetters.find(rest[1]);
            out += known == Bytes::npos ? rest[1] : kControls[known];
            rest.remove_prefix(2);
        } else {
            out += rest.front();
            rest.remove_prefix(1);
        }
    }
    return out;
}

bool JsonItems::accept(char wanted) {
    rest_ = without_leading_space(rest_);
    if (!rest_.starts_with(wanted)) return false;
    rest_ = without_leading_space(rest_.substr(1));
    return true;
}

Bytes JsonItems::take_value() {
    const Bytes value = rest_.substr(0, value_length(rest_));
    rest_.remove_prefix(value.size());
    return value;
}

std::optional<JsonItems::Item> JsonItems::next() {
    if (!accept(std::exchange(separator_, ','))) return std::nullopt;
    Item item;
    if (has_names_) {
        const Bytes quoted = take_value();
        if (!quoted.starts_with('"') || !accept(':')) return std::nullopt;
        item.name = quoted.substr(1, quoted.size() - 2);
    }
    item.value = take_value();
    return item.value.empty() ? std::nullopt : std::optional{item};
}

}  // namespace keel::vector_set
