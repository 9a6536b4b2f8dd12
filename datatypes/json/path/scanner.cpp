// SPDX-License-Identifier: BSD-3-Clause
//
// Numbers, \u escapes, arrays and objects are passed to the JSON parser, so a literal equals the same stored value.
#include "datatypes/json/path/scanner.h"

#include <charconv>

#include "datatypes/json/parser.h"
#include "datatypes/json/printer.h"
#include "protocol/base/number.h"
#include "protocol/base/utf8.h"

namespace keel::json::jsonpath {
namespace {

constexpr Bytes kBlanks = " \t\n\r";
constexpr Bytes kDigits = "0123456789";

}  // namespace

bool is_valid_utf8(Bytes text) {
    while (!text.empty()) {
        const std::size_t size = is_ascii(text.front()) ? 1 : utf8_character_size(text);
        if (size == 0) return false;
        text.remove_prefix(size);
    }
    return true;
}

Bytes Scanner::take(std::size_t size) {
    const Bytes taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
}

Bytes Scanner::peek_word(std::size_t ahead) const {
    std::size_t end = ahead;
    while (to_lower(peek(end)) >= 'a' && to_lower(peek(end)) <= 'z') ++end;
    return end == ahead ? Bytes{} : rest_.substr(ahead, end - ahead);
}

bool Scanner::at_call(std::size_t ahead) const {
    const Bytes word = peek_word(ahead);
    return !word.empty() && peek(ahead + word.size()) == '(';
}

bool Scanner::skip_blanks() { return peek() <= ' ' && !take_any_of(kBlanks).empty(); }

bool Scanner::accept(Bytes token) {
    skip_blanks();
    if (peek() != token.front() || !rest_.starts_with(token)) return false;
    take(token.size());
    return true;
}

void Scanner::expect(Bytes token) {
    if (!accept(token)) fail_syntax("expected " + std::string{token});
}

std::optional<std::int64_t> Scanner::accept_integer() {
    skip_blanks();
    const std::size_t sign = peek() == '-' ? 1 : 0;
    if (!is_digit(peek(sign))) return std::nullopt;
    const Bytes text = take(rest_.find_first_not_of(kDigits, sign));
    if (text[sign] == '0' && text.size() > 1) tolerate("leading zero");
    std::int64_t value = sign == 0 ? INT64_MAX : INT64_MIN;  // from_chars keeps it on overflow
    if (std::from_chars(text.begin(), text.end(), value).ec != std::errc{}) tolerate("index out of range");
    return value;
}

Bytes Scanner::read_name(bool is_top_level) {
    // Before Redis 8.10 a tilde was a name character. It still is wherever it cannot be the operator: inside a name,
    // and at the top level of a write. Outside filters, logical operators have no meaning either.
    const auto continues_name = [&](std::size_t at) {
        const char c = peek(at);
        if (is_name_byte(c)) return true;
        if (is_top_level && limits_ == Limits::valkey && (c == ',' || c == '*')) return true;
        if (c != '~' && !(is_top_level && Bytes{"&|!?=<>"}.find(c) != Bytes::npos)) return false;
        return is_name_byte(peek(at + 1)) || (is_top_level && limits_ != Limits::client);
    };
    std::size_t size = 0;
    while (continues_name(size)) ++size;
    if (size == 0) fail_syntax("expected a name");
    return take(size);
}

std::string Scanner::read_string(Escapes escapes) {
    const char quote = peek();
    take(1);
    std::string text;
    while (!at_end() && peek() != quote) {
        if (is_control(peek()) && kBlanks.find(peek()) == Bytes::npos) tolerate("unescaped control character");
        if (peek() == '\\') {
            read_escape(quote, escapes, text);
        } else {
            text += take(1);
        }
    }
    expect({&quote, 1});
    return text;
}

void Scanner::read_escape(char quote, Escapes escapes, std::string& out) {
    constexpr Bytes kLetters = "bfnrt/\\'\"";
    constexpr Bytes kMeanings = "\b\f\n\r\t/\\'\"";
    const char letter = peek(1);
    if (letter == 'u') return read_unicode_escapes(out);
    const std::size_t known = kLetters.find(letter);
    const bool is_invalid = known == Bytes::npos || (is_quote(letter) && letter != quote);
    if (is_invalid && escapes == Escapes::json) tolerate("invalid escape");
    const Bytes escape = take(2);
    const bool is_kept = known == Bytes::npos || (escapes == Escapes::pattern && letter == 'b');
    out += is_kept ? escape : kMeanings.substr(known, 1);
}

// Reads consecutive escapes together, because two of them may be a surrogate pair.
void Scanner::read_unicode_escapes(std::string& out) {
    std::string quoted{'"'};
    while (rest_.starts_with("\\u")) {
        quoted += take(2);
        quoted += take_any_of("0123456789abcdefABCDEF");
    }
    const Result<Value> decoded = parse(quoted + '"');
    if (!decoded) tolerate("invalid Unicode escape");
    out += decoded ? decoded->node().string() : Bytes{quoted}.substr(1);
}

Value Scanner::read_literal() {
    if (is_quote(peek())) return Value::string(read_string(Escapes::json));
    if (peek() == '[' || peek() == '{') return read_container();
    if (peek() == '-' || is_digit(peek())) return read_number();
    return parse_literal(lower(read_word()));
}

Value Scanner::read_number() {
    std::size_t size = 1;
    while (is_digit(peek(size)) || peek(size) == '.') ++size;
    if (to_lower(peek(size)) == 'e') {
        ++size;
        if (peek(size) == '+' || peek(size) == '-') ++size;
        while (is_digit(peek(size))) ++size;
    }
    const Bytes text = take(size);
    if (Result<Value> number = parse(text)) return *std::move(number);
    tolerate("invalid number");
    const std::optional<double> number = parse_double(text);
    if (!number) fail_syntax("invalid number");
    return Value::number(number.value_or(0));
}

// Unlike JSON text, the literal may contain strings in single quotes.
Value Scanner::read_container() {
    std::string text;
    std::size_t depth = 0;
    do {
        const char c = peek();
        if (c == '[' || c == '{') ++depth;
        if (c == ']' || c == '}') --depth;
        if (is_quote(c)) {
            text += to_text(read_literal().node());
        } else {
            text += take(1);
        }
    } while (depth > 0 && !at_end());
    return parse_literal(text);
}

Value Scanner::parse_literal(Bytes text) {
    if (Result<Value> value = parse(text)) return *std::move(value);
    fail_syntax("expected a query, a function or a literal");
    return Value::boolean(false);
}

void Scanner::fail(Error error) {
    if (status_) status_ = std::move(error);
    take(rest_.size());
}

void Scanner::fail_syntax(Bytes reason) {
    const std::string offset = std::to_string(size_ - rest_.size());
    fail(Error{"ERR JSONPath syntax error at offset " + offset + ": " + std::string{reason}});
}

void Scanner::tolerate(Bytes reason) {
    if (limits_ == Limits::client) fail_syntax(reason);
}

}  // namespace keel::json::jsonpath
