// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/row_layout.h"

#include <algorithm>

#include "tools/store/clauses.h"

namespace keel::connector {

namespace {

// The triggers use the same cast.
std::string stored_id(const std::string& column, Driver driver) {
    return driver == Driver::postgres ? fmt::format("CAST({} AS text)", column) : column;
}

std::string id_condition(const std::string& column, const std::string& parameter, const RowLayout::Id& id) {
    if (!id.may_be_integer) return fmt::format("{} = {}", column, parameter);
    return fmt::format("{0} IN ({1}, CASE {1} WHEN CAST({1} + 0 AS text) THEN {1} + 0 END)", column, parameter);
}

}  // namespace

RowLayout RowLayout::of_statement(const LoadForm& form, const std::vector<std::string>& columns, Id id, Driver driver,
                                  bool is_hash) {
    RowLayout layout{.sql = form.text, .key_parameters = {"$key"}, .id_types = {id.type}};
    layout.proves_rows = form.returns_rows_of(form.table);
    const std::vector<bool> computed = form.computed_columns(columns.size());
    for (std::size_t i = 0; i < columns.size(); ++i) {
        Field field{.name = columns[i], .parameter = is_hash ? "$" + columns[i] : "$value", .is_computed = computed[i]};
        if (field.parameter == "$key") field.key_part = 0;
        layout.fields.push_back(std::move(field));
        layout.signature += quote_name(columns[i]);
    }
    std::vector<std::string> expressions;
    for (const KeyComparison& comparison : form.comparisons) {
        const bool is_extracted = !comparison.part.empty();
        if (!is_extracted && id.is_exact && (comparison.is_plain || id.type != IdType::text)) continue;
        layout.spellings.push_back({.key_part = 0, .is_extracted = is_extracted});
        expressions.push_back(stored_id(comparison.column, driver));
        if (is_extracted) expressions.push_back(comparison.part);
    }
    if (!expressions.empty()) layout.sql = form.with_columns(expressions);
    return layout;
}

RowLayout RowLayout::of_table(Table table, std::span<const Id> ids, Driver driver) {
    KEEL_CHECK(ids.size() == table.key.size());
    RowLayout layout;
    std::string list;
    for (const std::size_t index : table.fields) {
        const TableColumn& column = table.columns[index];
        Field field{.name = column.name, .parameter = fmt::format("$field{}", layout.fields.size() + 1)};
        if (const auto part = std::ranges::find(table.key, index); part != table.key.end())
            field.key_part = static_cast<std::size_t>(part - table.key.begin());
        layout.fields.push_back(std::move(field));
        list.append(list.empty() ? "" : ", ").append(quote_name(column.name));
        layout.signature.append(quote_name(column.name)).append(column.type);
    }
    const std::vector<std::string> names = table.key_names();
    for (std::size_t i = 0; i < ids.size(); ++i) {
        const std::string& parameter = layout.key_parameters.emplace_back(fmt::format("$key{}", i + 1));
        layout.id_types.push_back(ids[i].type);
        layout.table_condition.append(i > 0 ? " AND " : "").append(id_condition(names[i], parameter, ids[i]));
        if (ids[i].is_exact) continue;
        layout.spellings.push_back({.key_part = i, .is_extracted = false});
        list.append(", ").append(stored_id(names[i], driver));
    }
    layout.sql = fmt::format("SELECT {} FROM {} WHERE {}", list, table.name, layout.table_condition);
    layout.signature += layout.table_condition;
    layout.table = std::move(table);
    return layout;
}

std::vector<Bytes> RowLayout::field_names() const {
    std::vector<Bytes> names(fields.size());
    std::ranges::transform(fields, names.begin(), &Field::name);
    return names;
}

void RowLayout::drop_spellings(const LoadForm& form) {
    spellings.clear();
    sql = form.text;
}

Status RowLayout::check_spelling(Row& row, const KeyParts& key) const {
    if (row.empty()) return {};
    for (auto spelling = spellings.rbegin(); spelling != spellings.rend(); ++spelling) {
        const std::size_t count = spelling->is_extracted ? 2 : 1;
        KEEL_CHECK(row.size() > count);
        const std::optional<std::string>& stored = row[row.size() - count].value;
        if (stored && (spelling->is_extracted ? stored != row.back().value : *stored != key.get()[spelling->key_part]))
            return Error{fmt::format("the id must be spelled as in the database: '{}'", stored->substr(0, 100))};
        row.resize(row.size() - count);
    }
    return {};
}

}  // namespace keel::connector
