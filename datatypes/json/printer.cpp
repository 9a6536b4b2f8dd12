// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/printer.h"

#include <algorithm>
#include <charconv>
#include <cmath>

namespace keel::json {

namespace {

// Doubles in this range are written without an exponent.
constexpr double kMinFixedNotation = 1e-5;
constexpr double kMaxFixedNotation = 1e16;
constexpr std::size_t kMaxNumberChars = 32;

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

}  // namespace

void Printer::value(Node node) {
    if (overflowed()) return;
    switch (node.kind()) {
        case Kind::null: return put("null");
        case Kind::boolean: return put(node.boolean() ? "true" : "false");
        case Kind::integer:
        case Kind::number: return number(node);
        case Kind::string: return quoted(node.string());
        case Kind::array:
        case Kind::object: return container(node);
    }
}

Steps Printer::value_in_steps(Node node) {
    if (node.paged() != nullptr) return children_in_steps(node);
    if (encoding::is_external(node.address())) return quoted_in_steps(node.string());
    value(node);
    return {};
}

void Printer::open(Kind kind) {
    out_.push_back(kind == Kind::array ? '[' : '{');
    ++depth_;
    is_empty_ = true;
}

void Printer::element() {
    if (!std::exchange(is_empty_, false)) out_.push_back(',');
    line_break();
}

void Printer::member(Bytes name) {
    element();
    quoted(name);
    colon();
}

void Printer::close(Kind kind) {
    --depth_;
    if (!std::exchange(is_empty_, false)) line_break();
    out_.push_back(kind == Kind::array ? ']' : '}');
}

void Printer::consume(std::size_t bytes) {
    std::memmove(out_.data(), out_.data() + bytes, out_.size() - bytes);
    out_.resize(out_.size() - bytes);
}

void Printer::put(Bytes bytes) {
    const std::size_t offset = out_.size();
    out_.resize(offset + bytes.size());
    copy_short(out_.data() + offset, bytes);
}

void Printer::line_break() {
    if (!layout_.newline.empty() && !overflowed()) put(layout_.newline);
    if (layout_.indent.empty()) return;
    for (std::size_t level = 0; level < depth_ && !overflowed(); ++level) put(layout_.indent);
}

void Printer::colon() {
    out_.push_back(':');
    if (!layout_.space.empty() && !overflowed()) put(layout_.space);
}

void Printer::escaped(Bytes text) {
    constexpr Bytes kHexDigits = "0123456789abcdef";
    while (true) {
        const auto special = std::find_if(text.begin(), text.end(), [](char c) { return escape_letter(c) != 0; });
        put({text.begin(), special});
        if (special == text.end()) return;
        const auto byte = static_cast<unsigned char>(*special);
        const char escape[] = {'\\', escape_letter(*special), '0', '0', kHexDigits[byte / 16], kHexDigits[byte % 16]};
        put({escape, escape[1] == 'u' ? sizeof escape : 2});
        text = {special + 1, text.end()};
    }
}

void Printer::quoted(Bytes text) {
    out_.push_back('"');
    escaped(text.substr(0, max_bytes_));  // with its quotes, a text that is cut overflows
    out_.push_back('"');
}

Steps Printer::quoted_in_steps(Bytes text) {
    out_.push_back('"');
    for (std::size_t offset = 0; offset < text.size(); offset += kStepBytes) {
        escaped(text.substr(offset, kStepBytes));
        if (out_.size() >= kStepBytes) co_await kEndOfStep;
    }
    out_.push_back('"');
}

Steps Printer::children_in_steps(Node node) {
    open(node.kind());
    for (const Child& child : node) {
        if (node.kind() == Kind::array) {
            element();
        } else if (child.name.size() <= kStepBytes) {
            member(child.name);
        } else {
            element();
            for (Steps name = quoted_in_steps(child.name); name.step();) co_await kEndOfStep;
            colon();
        }
        for (Steps inner = value_in_steps(child.value); inner.step();) co_await kEndOfStep;
        if (out_.size() >= kStepBytes) co_await kEndOfStep;
    }
    close(node.kind());
}

void Printer::number(Node node) {
    const auto large = node.large_unsigned();
    if (node.kind() == Kind::number && !large) return real(node.number());
    const fmt::format_int digits = large ? fmt::format_int{*large} : fmt::format_int{node.integer()};
    put({digits.data(), digits.size()});
}

// The shortest digits that identify the double: 100.0, 0.00001, 1e-6, 1.5e16.
void Printer::real(double value) {
    const bool fixed = value == 0 || (std::abs(value) >= kMinFixedNotation && std::abs(value) < kMaxFixedNotation);
    char buffer[kMaxNumberChars];
    const auto format = fixed ? std::chars_format::fixed : std::chars_format::scientific;
    const Bytes digits{buffer, std::to_chars(buffer, std::end(buffer), value, format).ptr};
    if (fixed) {
        put(digits);
        if (std::trunc(value) == value) put(".0");
        return;
    }
    const std::size_t sign = digits.find('e') + 1;
    put(digits.substr(0, digits[sign] == '-' ? sign + 1 : sign));
    put(digits.substr(digits.find_first_not_of('0', sign + 1)));
}

void Printer::container(Node node) {
    open(node.kind());
    for (const Child& child : node) {
        if (node.kind() == Kind::array) {
            element();
        } else {
            member(child.name);
        }
        value(child.value);
        if (overflowed()) break;
    }
    close(node.kind());
}

std::string to_text(Node node) {
    Printer printer;
    printer.value(node);
    return std::string{printer.text()};
}

}  // namespace keel::json
