// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/batch_writer.h"

#include <algorithm>

namespace keel::connector {

namespace {

constexpr ErrorText kRowWasDeleted{"the row was deleted in the database after it was loaded"};
constexpr ErrorText kNoRowSaved{"the save statement changed no row, and the row does not exist"};
constexpr ErrorText kNoRowDeleted{"the delete statement changed no row, and the row still exists"};
constexpr ErrorText kIdWasAltered{"the key would not find the saved row; its column may store another id"};
constexpr ErrorText kRowWasSkipped{"the database skipped the update; check its row-level security and triggers"};

// Like a load, it takes a row of NULLs for a missing one.
bool row_exists(const Row& row) {
    return std::ranges::any_of(row, [](const Column& column) { return column.value.has_value(); });
}

}  // namespace

Status BatchWriter::prepare(std::span<const Change> changes) {
    changes_ = changes;
    row_plans_.clear();
    pending_.clear();
    skipped_.clear();
    needs_snapshot_ = false;
    ignores_field_ = false;
    needs_verification_ = !layout_.spellings.empty();
    for (const Change& change : changes) {
        // All strings have the same changed field. write() reports an error.
        if ((fields_.is_hash() || row_plans_.empty()) && !fields_.assign(change)) break;
        ignores_field_ |= fields_.ignores_field();
        const PreparedPlan* plan = &plans_.removal();
        if (!change.is_delete()) {
            KEEL_TRY(plan, plans_.find(change.kind, fields_.changed()));
        }
        row_plans_.push_back(plan);
        // A missing row cannot be locked.
        needs_snapshot_ |= plan->reads_first && (!plans_.locks_rows() || change.kind != Change::Kind::update);
    }
    return {};
}

Status BatchWriter::write() {
    for (std::size_t row = 0; row < changes_.size(); ++row) {
        KEEL_TRY(write_row(row));
    }
    return {};
}

Status BatchWriter::write_row(std::size_t row) {
    const Change& change = changes_[row];
    KEEL_TRY(fields_.assign(change));
    KEEL_CHECK(row < row_plans_.size());
    const PreparedPlan& plan = *row_plans_[row];
    const bool checks_spelling = !layout_.spellings.empty();
    Row present;
    bool exists = change.kind == Change::Kind::update;
    if (plan.reads_first) {
        KEEL_TRY(present, read_present(row));
        exists = !present.empty();
        if (!exists && change.kind == Change::Kind::update) return kRowWasDeleted;  // invariant 3
    } else if (checks_spelling) {
        KEEL_TRY(add(plans_.load(), {.row = row, .is_query = true}));
    }

    const PreparedPlan::Step& step = exists ? plan.update : plan.create;
    if (!step.refusal.empty()) return Error{step.refusal};
    needs_verification_ |=
        plan.reads_first || change.is_delete() || step.command == nullptr || step.command->is_counted;
    if (step.command == nullptr) {
        skipped_.push_back(row);
        return {};
    }
    KEEL_CHECK(plan.kept.empty() || plan.reads_first);  // invariant 1
    KEEL_TRY(add(*step.command, {.row = row}, present));
    if (plan.kept.empty()) present.clear();
    const bool creates = !exists && !change.is_delete();
    const bool needs_row = creates && may_alter_id();
    if (present.empty() && !needs_row && !(creates && checks_spelling)) return {};
    needs_verification_ = true;
    return add(plans_.load(), {.row = row, .is_query = true, .needs_row = needs_row, .before = std::move(present)});
}

// Empty if the row does not exist.
Result<Row> BatchWriter::read_present(std::size_t row) {
    KEEL_TRY(add(plans_.locking_load(), {.row = row, .is_query = true}));
    KEEL_TRY(std::vector<SqlResult> results, settle());
    KEEL_TRY(fields_.assign(changes_[row]));
    return layout_.proves_rows || row_exists(results.back().row) ? std::move(results.back().row) : Row{};
}

// An INSERT rounds 7.4 for a numeric(5), and cuts the spaces that exceed a varchar, while a comparison does neither.
bool BatchWriter::may_alter_id() const {
    if (layout_.table && !layout_.table->is_view && !layout_.spellings.empty()) return true;
    return std::ranges::any_of(fields_.key().get(), [](Bytes part) { return part.ends_with(' '); });
}

// The values are those of `fields_`, and of `present` for unchanged fields.
Status BatchWriter::add(const SqlCommand& command, Pending pending, const Row& present) {
    const bool keeps_fields = changes_[pending.row].kind != Change::Kind::replace;
    arguments_ = command.parameters;
    kept_values_.resize(present.size());
    for (Argument& argument : arguments_) {
        const std::size_t index = argument.index;
        argument.value = argument.role == Argument::Role::key ? &fields_.key().get()[index] : fields_.value(index);
        if (argument.role == Argument::Role::key || present.empty()) continue;
        const Column& column = present[index];
        argument.present = column.storage;
        if (!keeps_fields || fields_.changed()[index]) continue;
        argument.role = Argument::Role::kept;
        argument.value = column.value ? &(kept_values_[index] = *column.value) : nullptr;
    }
    KEEL_TRY(session_.add(command.handle, arguments_, pending.is_query));
    pending_.push_back(std::move(pending));
    return {};
}

// Waits for the pending statements, and checks their results.
Result<std::vector<SqlResult>> BatchWriter::settle() {
    KEEL_TRY(std::vector<SqlResult> results, session_.flush());
    KEEL_CHECK(results.size() == pending_.size());
    for (std::size_t i = 0; i < results.size(); ++i) {
        const Pending& pending = pending_[i];
        if (pending.is_query) {
            KEEL_TRY(check_query(pending, results[i]));
        } else if (results[i].count > 1) {  // invariant 2
            return Error{fmt::format("the {} statement would change {} rows, but a key must have one row",
                                     changes_[pending.row].is_delete() ? "delete" : "save", results[i].count)};
        } else if (results[i].count == 0) {
            skipped_.push_back(pending.row);
        }
    }
    pending_.clear();
    return results;
}

Status BatchWriter::check_query(const Pending& pending, SqlResult& result) {
    if (result.count > 1) return Error{"the load statement returned more than one row"};
    KEEL_TRY(fields_.assign(changes_[pending.row]));
    KEEL_TRY(layout_.check_spelling(result.row, fields_.key()));
    if (result.row.empty() && pending.needs_row) return kIdWasAltered;  // invariant 2
    if (result.row.empty()) return {};  // the write may have moved the row out of the load statement's condition
    if (result.row.size() != layout_.fields.size()) return Error{"the columns of the table have changed"};
    if (pending.before.empty()) return {};
    for (const std::size_t index : row_plans_[pending.row]->kept) {
        if (result.row[index] != pending.before[index])
            return Error{
                fmt::format("the save statement would change the field '{}', which the client did not write; if a "
                            "trigger sets it, remove it from the statement",
                            layout_.fields[index].name)};
    }
    return {};
}

// A statement may change no row and still be right: a trigger or a view wrote in its place, or its condition skipped an
// existing row. So the load statement decides. It can only show the result of a key's last change.
Status BatchWriter::verify() {
    KEEL_TRY(settle());
    std::vector<std::size_t> rows = std::exchange(skipped_, {});
    std::erase_if(rows, [this](std::size_t row) {
        return std::ranges::count(changes_.subspan(row + 1), changes_[row].key, &Change::key) > 0;
    });
    if (rows.empty()) return {};
    for (const std::size_t row : rows) {
        KEEL_TRY(fields_.assign(changes_[row]));
        KEEL_TRY(add(plans_.load(), {.row = row, .is_query = true}));
    }
    KEEL_TRY(const std::vector<SqlResult> results, settle());
    for (std::size_t i = 0; i < rows.size(); ++i) {
        KEEL_TRY(check_skipped(rows[i], results[i].row));
    }
    return {};
}

Status BatchWriter::check_skipped(std::size_t row, const Row& present) {
    const Change& change = changes_[row];
    if (change.is_delete()) return row_exists(present) ? Status{kNoRowDeleted} : Status{};
    if (!row_exists(present)) return change.kind == Change::Kind::update ? kRowWasDeleted : kNoRowSaved;
    const PreparedPlan& plan = *row_plans_[row];
    if (!plan.must_apply || plan.update.command == nullptr) return {};
    KEEL_TRY(fields_.assign(change));
    for (const Argument& parameter : plan.update.command->parameters) {
        const std::size_t index = parameter.index;
        if (parameter.role == Argument::Role::key || !fields_.changed()[index]) continue;
        const Bytes* const value = fields_.value(index);
        if (value != nullptr ? present[index].value != *value : present[index].value.has_value()) return kRowWasSkipped;
    }
    return {};
}

}  // namespace keel::connector
