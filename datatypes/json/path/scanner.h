// SPDX-License-Identifier: BSD-3-Clause
//
// Reads the tokens of a path: names, strings, indexes and literals. The grammar is in compiler.cpp.
//
// Invariant: after the first error the scanner is at the end of the text. So every loop of the grammar ends, and
// callers check status() only once.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "datatypes/json/path/path.h"
#include "datatypes/json/value.h"

namespace keel::json::jsonpath {

// The bytes that a name may contain in dot notation.
inline constexpr auto kNameBytes = [] {
    std::array<bool, 256> table{};
    for (std::size_t byte = ' ' + 1; byte < table.size(); ++byte) table[byte] = true;
    for (const char c : Bytes{".[]()*?,'\"=!<>&|~"}) table[static_cast<unsigned char>(c)] = false;
    return table;
}();

constexpr bool is_name_byte(char c) { return kNameBytes[static_cast<unsigned char>(c)]; }
constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }
constexpr bool is_quote(char c) { return c == '"' || c == '\''; }
constexpr bool is_control(char c) { return static_cast<unsigned char>(c) < ' '; }
constexpr bool is_ascii(char c) { return static_cast<signed char>(c) >= 0; }
[[nodiscard]] bool is_valid_utf8(Bytes text);

class Scanner {
  public:
    // In a pattern, \b and the escapes that JSON lacks are left for the regular expression.
    enum class Escapes : std::uint8_t { json, pattern };

    Scanner(Bytes text, Limits limits) : rest_(text), size_(text.size()), limits_(limits) {}

    [[nodiscard]] bool at_end() const { return rest_.empty(); }
    // NUL beyond the end.
    [[nodiscard]] char peek(std::size_t ahead = 0) const { return ahead < rest_.size() ? rest_[ahead] : '\0'; }
    // The letters that start `ahead` bytes from here.
    [[nodiscard]] Bytes peek_word(std::size_t ahead = 0) const;
    // Whether they are followed by an opening parenthesis.
    [[nodiscard]] bool at_call(std::size_t ahead = 0) const;

    // Returns whether there were any.
    bool skip_blanks();
    // These skip blanks first.
    bool accept(Bytes token);
    void expect(Bytes token);
    std::optional<std::int64_t> accept_integer();

    Bytes read_word() { return take(peek_word().size()); }
    Bytes read_name(bool is_top_level);
    std::string read_string(Escapes escapes);
    Value read_literal();

    void fail(Error error);
    void fail_syntax(Bytes reason);
    // For syntax that RFC 9535 forbids and Redis does not document. Only a client gets an error.
    void tolerate(Bytes reason);
    [[nodiscard]] const Status& status() const { return status_; }

  private:
    Bytes take(std::size_t size);
    Bytes take_any_of(Bytes characters) { return take(rest_.find_first_not_of(characters)); }
    void read_escape(char quote, Escapes escapes, std::string& out);
    void read_unicode_escapes(std::string& out);
    Value read_number();
    Value read_container();
    Value parse_literal(Bytes text);

    Bytes rest_;
    std::size_t size_;
    Limits limits_;
    Status status_;
};

}  // namespace keel::json::jsonpath
