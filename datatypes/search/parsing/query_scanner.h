// SPDX-License-Identifier: BSD-3-Clause
//
// QueryScanner: a position in the text of a query, and the tokens that can begin there.
//
// Invariants:
//   1. The value of a parameter is returned to the parser, and never scanned.
//   2. Tokens are views of the query or of a parameter. Those of the query still contain their escapes.
#pragma once

#include <absl/functional/function_ref.h>

#include <optional>

#include "datatypes/search/parsing/request.h"

namespace keel::search::syntax {

class QueryScanner {
  public:
    QueryScanner(Bytes text, const QueryOptions& options) : text_(text), options_(options) {}

    [[nodiscard]] bool is_dialect_1() const { return options_.dialect == 1; }
    [[nodiscard]] std::size_t offset() const { return offset_; }
    void rewind(std::size_t offset) { offset_ = offset; }

    // These look at the very next bytes.
    [[nodiscard]] bool is_at_end() const { return offset_ == text_.size(); }
    // NUL beyond the end.
    [[nodiscard]] char peek(std::size_t ahead = 0) const {
        return offset_ + ahead < text_.size() ? text_[offset_ + ahead] : '\0';
    }
    [[nodiscard]] bool is_at_word(std::size_t ahead = 0) const;
    bool accept_adjacent(Bytes symbol) {
        if (peek() != symbol[0] || !equal_short(text_.substr(offset_, symbol.size()), symbol)) return false;
        offset_ += symbol.size();
        return true;
    }
    // Empty if there is none.
    Bytes read_word();
    // Up to a blank or one of the `terminators` that is not escaped.
    Bytes read_until(Bytes terminators);
    // The text between single or double quotes, if a pair begins here.
    std::optional<Bytes> read_quoted();
    // The value of `$name`.
    Result<Bytes> read_parameter();

    void skip_blanks();
    // Also skips the punctuation that is no operator.
    void skip_separators();

    // These skip blanks first.
    bool accept(Bytes symbol) {
        skip_blanks();
        return accept_adjacent(symbol);
    }
    Status expect(Bytes symbol);
    // A whole word, in any case.
    bool accept_keyword(Bytes keyword);
    // `=>` and the bracket.
    bool accept_arrow(Bytes bracket);
    // A number, a name or a parameter, between brackets or in an attribute.
    Result<Bytes> read_value();
    // Any number of `=>{$name: value; ...}`.
    Status read_attributes(absl::FunctionRef<Status(Bytes name, Bytes value)> apply);

    // Fails beyond kMaxOperands.
    Status count_operand();
    // Fails in dialect 1.
    Status require_dialect_2(Bytes feature) const;
    // "<problem> at offset 3 near word"
    Error error_at(std::size_t offset, Bytes problem) const;
    Error syntax_error() const { return error_at(offset_, "Syntax error"); }

  private:
    [[nodiscard]] bool is_at_separator() const;
    [[nodiscard]] std::optional<std::size_t> find_closing_quote() const;

    Bytes text_;
    const QueryOptions& options_;
    std::size_t offset_ = 0;
    std::size_t operand_count_ = 0;
    std::size_t substituted_bytes_ = 0;
};

[[nodiscard]] std::string unescaped(Bytes token);

}  // namespace keel::search::syntax
