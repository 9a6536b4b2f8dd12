// SPDX-License-Identifier: BSD-3-Clause
//
// What the text of a hand-written load statement shows about its rows:
//
//     SELECT list FROM table [AS] alias WHERE column = $key AND column = split_part($key, ':', 2)::int AND ...
//
// A member is empty if the statement has another form. Nothing is guessed.
#pragma once

#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::connector {

// A condition that every row of the statement satisfies: `column` equals the key, or a part of it.
struct KeyComparison {
    std::string column;
    std::string part;      // the expression that extracts the part, without casts; empty for the whole key
    bool is_plain = true;  // it has no cast and no COLLATE
};

struct LoadForm {
    explicit LoadForm(Bytes sql);

    // The statement with these expressions at the end of its select list. Needs a comparison.
    [[nodiscard]] std::string with_columns(const std::vector<std::string>& expressions) const;
    // For each of the statement's columns: whether it is an expression, whose value may not be the stored one.
    [[nodiscard]] std::vector<bool> computed_columns(std::size_t count) const;

    // Whether a row of the statement proves that this table has one. An aggregate or an outer join does not.
    [[nodiscard]] bool returns_rows_of(Bytes name) const;

    std::string text;  // without a final semicolon or comment
    std::vector<KeyComparison> comparisons;
    bool has_filter = false;  // the condition has more than these comparisons, so it may hide the row of a key
    // For a statement that reads one table and has no subquery.
    std::string table, alias, condition;

  private:
    enum class Item : std::uint8_t { column, star, expression };

    std::vector<Item> items_;
    bool hides_expressions_ = false;  // in WITH, UNION or a subquery that it selects from
    std::size_t list_end_ = 0;        // in `text`
};

}  // namespace keel::connector
