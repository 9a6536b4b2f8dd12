// SPDX-License-Identifier: BSD-3-Clause
//
// The SQL that writes one set of changed fields, from a table or from a hand-written save statement.
//
// Invariant: unless a plan reads first, `create` is also right for a row that exists.
#pragma once

#include "tools/store/row_layout.h"
#include "tools/store/save_form.h"
#include "tools/store/writer.h"

namespace keel::connector {

// A flag for each field of a RowLayout. For Change::Kind::replace: the fields that have a value.
using FieldSet = std::vector<bool>;

struct SavePlan {
    struct Step {
        std::string sql{};      // empty if there is nothing to write
        std::string refusal{};  // the reason to reject the change instead
    };

    Step update{};                // for a row that exists
    Step create{};                // for one that does not
    std::string assigning_sql{};  // if `update` is an upsert: its equivalent for an existing row
    bool reads_first = false;     // to choose between them
    bool must_apply = false;      // the statements have no condition that could skip the row
};

[[nodiscard]] SavePlan plan_table_save(const RowLayout& layout, Change::Kind kind, const FieldSet& changed);

struct SaveStatement {
    std::string sql{};
    SaveForm form{};
    bool deletes_softly = false;  // a row that the load statement does not find may still have old values
    bool filters_rows = false;    // likewise, but an existing row needs no check for a delete

    [[nodiscard]] SavePlan plan(const RowLayout& layout, Change::Kind kind, const FieldSet& changed) const;
    // Runs the statement as it is, with the present values of the other fields.
    [[nodiscard]] SavePlan plan_verbatim(Change::Kind kind) const;
};

}  // namespace keel::connector
