// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/save_plan.h"

#include <algorithm>

namespace keel::connector {

namespace {

void append_item(std::string& list, Bytes item) { list.append(list.empty() ? "" : ", ").append(item); }

bool is_required(const TableColumn& column) {
    return !column.is_nullable && column.default_sql.empty() && !column.is_generated;
}

// The lists of a table's UPDATE and INSERT.
struct TableLists {
    std::string assignments, upsert_assignments, columns, values;
    std::ptrdiff_t required_values = 0;

    void insert(SavePlan& plan, const TableColumn& column, const std::string& parameter) {
        if (column.is_generated)
            plan.create.refusal = fmt::format("the database generates the column '{}'; insert with SQL", column.name);
        else if (!column.may_insert)
            plan.create.refusal = fmt::format("the column '{}' is read-only, or the role lacks INSERT", column.name);
        append_item(columns, quote_name(column.name));
        append_item(values, parameter);
        required_values += is_required(column) ? 1 : 0;
    }

    void assign(SavePlan& plan, const TableColumn& column, const std::string& parameter) {
        if (column.is_generated)
            plan.update.refusal = fmt::format("the database generates the column '{}'", column.name);
        else if (!column.may_update)
            plan.update.refusal = fmt::format("the column '{}' is read-only, or the role lacks UPDATE", column.name);
        append_item(assignments, fmt::format("{} = {}", quote_name(column.name), parameter));
        append_item(upsert_assignments, fmt::format("{0} = excluded.{0}", quote_name(column.name)));
    }

    // A replaced row lacks the field. Where NULL is not allowed, it gets the default, as a new row would.
    void clear(const TableColumn& column) {
        const std::string name = quote_name(column.name);
        const bool takes_default = !column.is_nullable && !column.default_sql.empty();
        append_item(assignments, fmt::format("{} = {}", name, takes_default ? column.default_sql : "NULL"));
        append_item(upsert_assignments, fmt::format("{} = {}", name, column.is_nullable ? "NULL" : "excluded." + name));
    }
};

}  // namespace

SavePlan plan_table_save(const RowLayout& layout, Change::Kind kind, const FieldSet& changed) {
    KEEL_CHECK(layout.table.has_value());
    const Table& table = *layout.table;
    SavePlan plan{.must_apply = table.counts_rows};
    TableLists lists;
    for (std::size_t i = 0; i < table.key.size(); ++i)
        lists.insert(plan, table.columns[table.key[i]], layout.key_parameters[i]);
    const std::string key_columns = lists.columns;
    for (std::size_t i = 0; i < changed.size(); ++i) {
        const TableColumn& column = table.columns[table.fields[i]];
        // A whole hash also has the loaded values of generated columns.
        const bool is_implied = kind == Change::Kind::replace && column.is_generated && changed.size() > 1;
        if (layout.fields[i].key_part || is_implied) continue;
        if (changed[i]) {
            lists.insert(plan, column, layout.fields[i].parameter);
            lists.assign(plan, column, layout.fields[i].parameter);
        } else if (kind == Change::Kind::replace && column.may_update) {
            lists.clear(column);
        }
    }
    if (!lists.assignments.empty())
        plan.update.sql =
            fmt::format("UPDATE {} SET {} WHERE {}", table.name, lists.assignments, layout.table_condition);
    if (kind == Change::Kind::update) return plan;

    plan.create.sql = fmt::format("INSERT INTO {} ({}) VALUES ({})", table.name, lists.columns, lists.values);
    // An upsert checks NOT NULL on the row that it proposes, even if it then updates another.
    const bool is_complete = lists.required_values == std::ranges::count_if(table.columns, is_required);
    plan.reads_first =
        !table.allows_upsert || !is_complete || !plan.update.refusal.empty() || !plan.create.refusal.empty();
    if (plan.reads_first) return plan;
    plan.create.sql += fmt::format(" ON CONFLICT ({}) DO {}{}", key_columns,
                                   lists.assignments.empty() ? "NOTHING" : "UPDATE SET ", lists.upsert_assignments);
    return plan;
}

SavePlan SaveStatement::plan(const RowLayout& layout, Change::Kind kind, const FieldSet& changed) const {
    const bool is_whole = kind == Change::Kind::replace;
    if (form.kind() == SaveForm::Kind::other || (is_whole && !form.replaces_row())) return plan_verbatim(kind);
    SaveForm::Names parameters;
    for (std::size_t i = 0; i < changed.size(); ++i) {
        if (changed[i] || is_whole) parameters.push_back(layout.fields[i].parameter);
    }
    SavePlan result{.update = {.sql = form.update(parameters)}, .must_apply = !form.is_conditional()};
    const bool may_be_hidden = deletes_softly || (filters_rows && kind == Change::Kind::create && !form.replaces_row());
    result.reads_first = may_be_hidden || (form.replaces_row() && kind != Change::Kind::update);
    if (may_be_hidden)
        result.create.sql = sql;
    else if (form.kind() == SaveForm::Kind::upsert)
        result.create.sql = form.upsert(parameters);
    else
        result.create.sql = form.replaces_row() ? form.insert() : result.update.sql;
    if (form.may_lack_loaded_row() && !result.update.sql.empty()) {
        result.assigning_sql = std::exchange(result.update.sql, form.upsert(parameters));
        result.reads_first = true;
    }
    // SQLite reports no changed rows for a view, which REPLACE may write through triggers.
    if (form.replaces_row()) result.must_apply = false;
    return result;
}

SavePlan SaveStatement::plan_verbatim(Change::Kind kind) const {
    SavePlan result{.update = {.sql = sql}, .create = {.sql = sql}, .reads_first = kind != Change::Kind::replace};
    if (!form.replaces_row()) return result;
    result.reads_first = true;
    result.update.refusal = "REPLACE would reset the other columns of the row; save with ON CONFLICT DO UPDATE";
    if (!deletes_softly && !form.insert().empty()) result.create.sql = form.insert();
    return result;
}

}  // namespace keel::connector
