// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/compact_text.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "protocol/base/decimal.h"
#include "protocol/base/number.h"

namespace keel::json {

namespace {

// Doubles in this range are written without an exponent.
constexpr unsigned kMaxLeadingDecimalZeros = 4;
constexpr double kMinFixedNotation = 1e-5;
constexpr double kMaxFixedNotation = 1e16;

// For each byte, the character after the backslash; 0 if it needs no escape.
constexpr auto kEscapeLetters = [] {
    std::array<char, 256> letters{};
    std::fill_n(letters.begin(), ' ', 'u');
    for (const Bytes pair : {"\bb", "\ff", "\nn", "\rr", "\tt", "\"\"", "\\\\"}) {
        letters[static_cast<unsigned char>(pair[0])] = pair[1];
    }
    return letters;
}();

char escape_letter(char c) { return kEscapeLetters[static_cast<unsigned char>(c)]; }

char* write_literal(char* out, Bytes text) { return std::copy(text.begin(), text.end(), out); }

// ---- Strings

// Tests eight bytes at once. Flipping bit 1 puts the quote directly above the control characters.
bool any_needs_escape(std::uint64_t word) {
    constexpr std::uint64_t kEachByte = 0x0101010101010101;
    const std::uint64_t borrows = ((word ^ 2 * kEachByte) - 0x21 * kEachByte) | ((word ^ '\\' * kEachByte) - kEachByte);
    return (borrows & ~word & 0x80 * kEachByte) != 0;
}

// Returns false if the text needs an escape.
[[gnu::always_inline]] inline bool copy_plain(char* out, Bytes text) {
    const char* const in = text.data();
    const std::size_t size = text.size();
    if (size < 4) {
        copy_short(out, text);
        return size == 0 || (escape_letter(in[0]) | escape_letter(in[size / 2]) | escape_letter(in[size - 1])) == 0;
    }
    if (size < 8) {
        const auto first = load<std::uint32_t>(in);
        const auto last = load<std::uint32_t>(in + size - 4);
        store(out, first);
        store(out + size - 4, last);
        return !any_needs_escape(std::uint64_t{first} << 32 | last);
    }
    const auto copy_word = [&](std::size_t offset) {
        const auto word = load<std::uint64_t>(in + offset);
        store(out + offset, word);
        return !any_needs_escape(word);
    };
    for (std::size_t offset = 0; offset + 8 < size; offset += 8) {
        if (!copy_word(offset)) return false;
    }
    return copy_word(size - 8);
}

char* write_character(char* out, char c) {
    constexpr Bytes kHexDigits = "0123456789abcdef";
    const char letter = escape_letter(c);
    if (letter == 0) {
        *out = c;
        return out + 1;
    }
    const auto byte = static_cast<unsigned char>(c);
    const char escape[] = {'\\', letter, '0', '0', kHexDigits[byte / 16], kHexDigits[byte % 16]};
    std::memcpy(out, escape, sizeof escape);
    return out + (letter == 'u' ? sizeof escape : 2);
}

[[gnu::always_inline]] inline char* write_quoted(char* out, Bytes text) {
    *out++ = '"';
    out = copy_plain(out, text) ? out + text.size() : write_escaped(out, text);
    *out++ = '"';
    return out;
}

// ---- Numbers

// The shortest digits that identify the double: 100.0, 0.00001, 1e-6, 1.5e16.
[[gnu::noinline]] char* write_any_double(char* out, double value) {
    if (value == 0 || (std::abs(value) >= kMinFixedNotation && std::abs(value) < kMaxFixedNotation)) {
        out = std::to_chars(out, out + kDoubleChars, value, std::chars_format::fixed).ptr;
        return std::trunc(value) == value ? write_literal(out, ".0") : out;
    }
    char buffer[kDoubleChars];
    const Bytes digits{buffer, std::to_chars(buffer, std::end(buffer), value, std::chars_format::scientific).ptr};
    const std::size_t sign = digits.find('e') + 1;
    out = write_literal(out, digits.substr(0, digits[sign] == '-' ? sign + 1 : sign));
    return write_literal(out, digits.substr(digits.find_first_not_of('0', sign + 1)));
}

[[gnu::always_inline]] inline char* write_signed_decimal(char* out, bool is_negative, Decimal magnitude) {
    *out = '-';
    return write_decimal(out + static_cast<int>(is_negative), magnitude);
}

[[gnu::flatten]] char* write_binary_number(char* out, double value) {
    const std::optional<Decimal> magnitude = shortest_decimal(std::abs(value));
    return magnitude ? write_signed_decimal(out, std::signbit(value), *magnitude) : write_any_double(out, value);
}

// A stored decimal has at most ten digits, so no shorter one has the same double.
[[gnu::flatten]] char* write_stored_decimal(char* out, Node node) {
    const auto [mantissa, scale] = encoding::decimal_of(node.address());
    const auto digits = static_cast<std::uint64_t>(std::abs(mantissa));
    if (scale > count_digits(digits) + kMaxLeadingDecimalZeros) return write_any_double(out, node.number());
    return write_signed_decimal(out, mantissa < 0, {digits, scale});
}

// ---- Values

char* write_packed_container(char* out, Node node) {
    const bool is_array = node.kind() == Kind::array;
    *out++ = is_array ? '[' : '{';
    const WrittenEntries written = write_compact_entries(out, node.kind(), {node.body(), node.size()});
    out = written.count == 0 ? out : written.end - 1;
    *out++ = is_array ? ']' : '}';
    return out;
}

// Advances `value` to its end.
[[gnu::always_inline]] inline char* write_next_value(char* out, const char*& value) {
    const Node node{value};
    const unsigned tag = encoding::tag_of(value);
    value = encoding::skip(value);
    if (tag < encoding::kSmallInteger) return write_quoted(out, node.string());
    if (node.kind() == Kind::integer) return out + write_integer(out, node.integer());
    if (tag < encoding::kInteger) return write_stored_decimal(out, node);
    switch (tag) {
        case encoding::kUnsigned: return out + write_unsigned(out, encoding::field_of<std::uint64_t>(node.address()));
        case encoding::kDouble: return write_binary_number(out, encoding::field_of<double>(node.address()));
        case encoding::kFloat: return write_binary_number(out, encoding::field_of<float>(node.address()));
        case encoding::kNull: return write_literal(out, "null");
        case encoding::kFalse: return write_literal(out, "false");
        case encoding::kTrue: return write_literal(out, "true");
        case encoding::kString16: return write_quoted(out, node.string());
        default: return write_packed_container(out, node);
    }
}

}  // namespace

[[gnu::noinline]] char* write_escaped(char* out, Bytes text) {
    constexpr std::size_t kWordBytes = sizeof(std::uint64_t);
    for (; text.size() >= kWordBytes; text.remove_prefix(kWordBytes)) {
        if (copy_plain(out, {text.data(), kWordBytes})) {
            out += kWordBytes;
        } else {
            for (const char c : text.substr(0, kWordBytes)) out = write_character(out, c);
        }
    }
    for (const char c : text) out = write_character(out, c);
    return out;
}

char* write_compact(char* out, Node node) {
    const char* value = node.address();
    return write_next_value(out, value);
}

WrittenEntries write_compact_entries(char* out, Kind container, Entries entries) {
    const char* next = entries.bytes.data();
    for (std::uint32_t count = 0; count < entries.count; ++count) {
        if (encoding::is_external(next)) return {out, count};
        if (container == Kind::object) {
            const Bytes name = Node{next}.string();
            next = name.data() + name.size();
            if (encoding::is_external(next)) return {out, count};
            out = write_quoted(out, name);
            *out++ = ':';
        }
        out = write_next_value(out, next);
        *out++ = ',';
    }
    return {out, entries.count};
}

}  // namespace keel::json
