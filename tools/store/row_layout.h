// SPDX-License-Identifier: BSD-3-Clause
//
// How the rows of an SQL store are found and read, whether from a load statement or from a table. The query returns
//
//     | a column for each field | for each Spelling: the stored id, and the part of the key if SQL extracts it |
//
// The last columns exist only for ids that the database may match in several spellings, such as citext or `1:02`.
#pragma once

#include "tools/store/key_parts.h"
#include "tools/store/load_form.h"
#include "tools/store/table.h"

namespace keel::connector {

struct Field {
    std::string name{};
    std::string parameter{};                // in a save statement, with its $
    std::optional<std::size_t> key_part{};  // if the field is a part of the id
    bool is_computed = false;               // loaded by an expression
};

struct RowLayout {
    // How a driver compares a part of the id.
    struct Id {
        IdType type = IdType::text;
        bool is_exact = true;         // equal values that pass check_id() have equal bytes
        bool may_be_integer = false;  // an SQLite column without a type, in which 7 differs from '7'
    };
    struct Spelling {
        std::size_t key_part = 0;
        bool is_extracted = false;
    };

    [[nodiscard]] static RowLayout of_statement(const LoadForm& form, const std::vector<std::string>& columns, Id id,
                                                Driver driver, bool is_hash);
    [[nodiscard]] static RowLayout of_table(Table table, std::span<const Id> ids, Driver driver);

    [[nodiscard]] std::vector<Bytes> field_names() const;
    // For a statement that does not accept further columns, such as an aggregate.
    void drop_spellings(const LoadForm& form);
    // Checks the spelling of the key against a row of the query, and removes the columns for that.
    [[nodiscard]] Status check_spelling(Row& row, const KeyParts& key) const;

    std::string sql{};  // its parameters are `key_parameters`, in order
    std::vector<std::string> key_parameters{};
    std::vector<IdType> id_types{};
    std::vector<Field> fields{};
    std::vector<Spelling> spellings{};
    std::optional<Table> table{};
    std::string table_condition{};  // finds the row of the key
    bool proves_rows = true;        // a result of NULLs is a stored row, which that of an aggregate need not be
    std::string signature{};        // changes if cached rows would be loaded differently
};

}  // namespace keel::connector
