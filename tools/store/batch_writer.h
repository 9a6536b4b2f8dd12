// SPDX-License-Identifier: BSD-3-Clause
//
// Writes the rows of a save job to an SQL database, inside the driver's transaction. For each row, in order:
//
//     [read it]  ->  update, create or delete  ->  [read it again]
//
// A row is read if the plan needs its present values, which costs a round trip, or to check the spelling of its id. It
// is read again to check that spelling, or the fields that were written back. Results are checked when they arrive.
//
// Invariants:
//   1. The cached value of an unchanged field never reaches an existing row.
//   2. A statement changes at most one row, which is that of its key.
//   3. A row that was deleted after its load is not created again.
//
// An Error is the reason to reject the batch, unless the session has noted a failure. The driver then rolls back.
#pragma once

#include "tools/store/change_fields.h"
#include "tools/store/prepared_plans.h"

namespace keel::connector {

class BatchWriter {
  public:
    BatchWriter(RowLayout layout, SqlSession& session, bool is_hash)
        : layout_(std::move(layout)), session_(session), fields_(layout_, is_hash), plans_(layout_, session) {}
    BatchWriter(const BatchWriter&) = delete;
    BatchWriter& operator=(const BatchWriter&) = delete;

    [[nodiscard]] const RowLayout& layout() const { return layout_; }
    [[nodiscard]] PreparedPlans& plans() { return plans_; }
    [[nodiscard]] const ChangeFields& fields() const { return fields_; }

    // ---- The steps of a batch. `changes` must stay valid.

    // Prepares the statements. An Error always means that the database refused one.
    [[nodiscard]] Status prepare(std::span<const Change> changes);
    // Whether row locks cannot protect what the batch reads, so that the transaction must be REPEATABLE READ.
    [[nodiscard]] bool needs_snapshot() const { return needs_snapshot_; }
    // Whether the batch deletes a field that has no column in the layout.
    [[nodiscard]] bool ignores_field() const { return ignores_field_; }
    [[nodiscard]] Status write();
    // If not, the driver may commit without waiting for the results.
    [[nodiscard]] bool needs_verification() const { return needs_verification_; }
    [[nodiscard]] Status verify();

  private:
    // A statement whose result has not been checked.
    struct Pending {
        std::size_t row = 0;  // of the batch
        bool is_query = false;
        bool needs_row = false;
        Row before{};  // for the query after a write with kept fields
    };

    Status write_row(std::size_t row);
    Result<Row> read_present(std::size_t row);
    [[nodiscard]] bool may_alter_id() const;
    Status add(const SqlCommand& command, Pending pending, const Row& present = {});
    Result<std::vector<SqlResult>> settle();
    Status check_query(const Pending& pending, SqlResult& result);
    Status check_skipped(std::size_t row, const Row& present);

    RowLayout layout_;
    SqlSession& session_;
    ChangeFields fields_;
    PreparedPlans plans_;

    std::span<const Change> changes_;
    std::vector<const PreparedPlan*> row_plans_;
    std::vector<Pending> pending_;
    std::vector<std::size_t> skipped_;  // rows for which no statement has changed anything
    bool needs_snapshot_ = false;
    bool ignores_field_ = false;
    bool needs_verification_ = false;
    // Kept to avoid allocations for each row.
    std::vector<Argument> arguments_;
    std::vector<Bytes> kept_values_;
};

}  // namespace keel::connector
