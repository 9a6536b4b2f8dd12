// SPDX-License-Identifier: BSD-3-Clause
//
// The parts of a key without its prefix. A key of one column is taken as it is. A composite key has its parts in the
// order of the columns, separated by colons. Within a part, % is written as %25 and a colon as %3A.
//
// Invariant: a list of parts has exactly one spelling.
#pragma once

#include "tools/store/row.h"

namespace keel::connector {

class KeyParts {
  public:
    // There is a type for each part. `key` must stay valid. An Error is the reason to reject it.
    [[nodiscard]] Status assign(Bytes key, std::span<const IdType> types);
    // Each is followed by a NUL if the key is.
    [[nodiscard]] std::span<const Bytes> get() const { return parts_; }

  private:
    std::vector<std::string> decoded_;
    std::vector<Bytes> parts_;
};

// PostgreSQL's expression for the key of a row. `row` is a name such as NEW, and `columns` are written as in SQL.
[[nodiscard]] std::string key_expression(Bytes row, const std::vector<std::string>& columns);

}  // namespace keel::connector
