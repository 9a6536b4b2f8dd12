// SPDX-License-Identifier: BSD-3-Clause
//
// What the SQL backends share: which keys are valid ids, and how a row becomes a value.
#pragma once

#include "tools/store/backend.h"

namespace keel::connector {

enum class IdType : std::uint8_t { text, binary, integer, uuid };

// SQLite's storage class of a value. None for NULL, and in PostgreSQL.
enum class Storage : std::uint8_t { none, text, blob, integer, real };

struct Column {
    std::string name;
    std::optional<std::string> value;  // none for NULL
    Storage storage = Storage::none;

    bool operator==(const Column&) const = default;
};
using Row = std::vector<Column>;

inline constexpr Bytes kSeveralRows = "the statement returned more than one row";
inline constexpr ErrorText kOtherParameter{"$key is the only parameter of a load statement"};
inline constexpr ErrorText kNotAQuery{"a load statement must be a query"};

// A row must have only one key: an invalidation of user:7 would miss a copy named user:007.
[[nodiscard]] Status check_id(Bytes key, IdType type);
[[nodiscard]] Status check_columns(const std::vector<std::string>& names, bool is_hash);
[[nodiscard]] Outcome outcome_of(Row row, bool is_hash);

}  // namespace keel::connector
