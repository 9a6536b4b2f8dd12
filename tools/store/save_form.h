// SPDX-License-Identifier: BSD-3-Clause
//
// A hand-written save statement, taken apart so that assignments can be left out. The recognized forms are:
//
//     update    UPDATE table SET assignments ...
//     upsert    INSERT INTO table [(columns)] VALUES (...) ON CONFLICT (columns) DO UPDATE SET assignments ...
//     replace   [INSERT OR] REPLACE INTO table [(columns)] VALUES (...), if the load statement reads that table
//
// An assignment stays if it uses a changed field, or no field at all, like `updated_at = now()`.
#pragma once

#include <functional>

#include "tools/store/clauses.h"
#include "tools/store/load_form.h"

namespace keel::connector {

class SaveForm {
  public:
    enum class Kind : std::uint8_t { other, update, upsert, replace };
    using Names = std::vector<std::string>;
    // The columns that an INSERT without a list of columns fills with `count` values. Empty if they are unknown.
    using ColumnsOf = std::function<Names(const std::string& table, std::size_t count)>;

    SaveForm() = default;
    SaveForm(Bytes sql, const LoadForm& load, const ColumnsOf& columns_of);

    [[nodiscard]] Kind kind() const { return kind_; }
    // It deletes an existing row before it inserts. Also for Kind::other.
    [[nodiscard]] bool replaces_row() const { return replaces_row_; }
    // An upsert whose table may lack a row that the load statement returns, as with an outer join.
    [[nodiscard]] bool may_lack_loaded_row() const { return may_lack_loaded_row_; }
    // It may skip an existing row on purpose.
    [[nodiscard]] bool is_conditional() const { return is_conditional_; }

    // ---- `changed` has parameters, with their $.

    // An UPDATE. Empty if no assignment stays.
    [[nodiscard]] std::string update(const Names& changed) const;
    // For Kind::upsert.
    [[nodiscard]] std::string upsert(const Names& changed) const;
    // If it replaces_row(): a plain INSERT. Empty if the statement does not begin with REPLACE.
    [[nodiscard]] const std::string& insert() const { return insert_; }
    // For UPDATE OR REPLACE, and a REPLACE with a value for each column: a statement with the same effect on the key's
    // row, which deletes no other. Otherwise empty. The database refuses it if the key is not unique.
    [[nodiscard]] const std::string& without_replace() const { return without_replace_; }

  private:
    struct Assignment {
        std::string in_upsert;
        std::string in_update;  // with the value in place of excluded.column
    };
    struct Insertion;

    bool read_update(Tokens rest);
    bool read_upsert(Tokens rest, const Insertion& insertion);
    bool read_replace(const Insertion& insertion, const LoadForm& load);
    [[nodiscard]] std::string assignments(const Names& changed, std::string Assignment::*text) const;

    Kind kind_ = Kind::other;
    bool replaces_row_ = false;
    bool may_lack_loaded_row_ = false;
    bool is_conditional_ = false;
    std::vector<Assignment> assignments_;
    // What precedes and follows the assignments.
    std::string update_head_, update_tail_;
    std::string insert_, upsert_tail_;
    std::string without_replace_;
};

}  // namespace keel::connector
