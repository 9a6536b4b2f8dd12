// SPDX-License-Identifier: BSD-3-Clause
//
// The SQL of a line, split into tokens. This finds parameters outside literals and comments, and recognizes the usual
// form `... FROM table WHERE column = $key`. Only the database parses the statement.
#pragma once

#include <string>
#include <vector>

#include "tools/store/clauses.h"

namespace keel::connector {

class Statement {
  public:
    // `sql` must outlive the object.
    explicit Statement(Bytes sql);

    // Without a final semicolon. They view `sql`, and the span views this object.
    [[nodiscard]] Tokens tokens() const;
    [[nodiscard]] bool uses_key() const;
    // A token such as '$name', in one of these kinds of quotes. Empty if there is none.
    [[nodiscard]] Bytes quoted_parameter(Bytes quotes) const;
    // With their $, in the order of their first use.
    [[nodiscard]] std::vector<std::string> parameters() const;
    // Whether a row count of 0 can mean that the row is missing. Not for an upsert of VALUES, or a call of a routine.
    [[nodiscard]] bool may_miss_row() const;
    // Whether it may have a list such as VALUES (...), (...).
    [[nodiscard]] bool has_several_rows() const;
    // The text with backticks in place of the double quotes around names.
    [[nodiscard]] std::string with_backticks() const;
    // The text with $1, $2 and so on for parameters().
    [[nodiscard]] std::string numbered() const;
    // The column that is compared with $key, as it is written but without its table. Empty if there is none.
    [[nodiscard]] Bytes key_column() const;
    // As it is written, with its schema. Empty unless the statement reads exactly one table.
    [[nodiscard]] std::string table() const;

  private:
    // Empty outside the statement.
    [[nodiscard]] Bytes token(std::size_t index) const { return index < tokens_.size() ? tokens_[index] : Bytes{}; }

    Bytes sql_;
    std::vector<Bytes> tokens_;  // views of sql_, without blanks and comments
};

}  // namespace keel::connector
