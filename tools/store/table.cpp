// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/table.h"

#include <algorithm>

#include "tools/store/clauses.h"

namespace keel::connector {

namespace {

// Prefers the exact spelling.
std::optional<std::size_t> find_column(const std::vector<TableColumn>& columns, const std::string& name) {
    const auto is_similar = [&name](const TableColumn& column) { return equal_nocase(column.name, name); };
    auto found = std::ranges::find(columns, name, &TableColumn::name);
    if (found == columns.end()) found = std::ranges::find_if(columns, is_similar);
    return found == columns.end() ? std::nullopt : std::optional{static_cast<std::size_t>(found - columns.begin())};
}

Status choose_key(Table& table, const TableLine& line) {
    std::vector<std::size_t> primary;
    for (std::size_t i = 0; i < table.columns.size(); ++i) {
        if (table.columns[i].key_position > 0) primary.push_back(i);
    }
    std::ranges::sort(primary, {}, [&table](std::size_t i) { return table.columns[i].key_position; });
    table.key = line.key.empty() ? primary : std::vector<std::size_t>{};
    for (const std::string& name : line.key) {
        const auto index = find_column(table.columns, name);
        if (!index) return Error{fmt::format("{} has no column '{}' for the key", table.name, name)};
        table.key.push_back(*index);
    }
    if (table.key.empty())
        return Error{fmt::format("{} has no primary key; add 'key COLUMN,...' to the table line", table.name)};
    table.allows_upsert = table.allows_upsert && std::ranges::is_permutation(table.key, primary);
    return {};
}

}  // namespace

Status Table::choose_columns(const TableLine& line, bool is_hash) {
    KEEL_TRY(choose_key(*this, line));
    std::vector<bool> is_listed(columns.size());
    for (const std::string& listed : line.columns) {
        if (const auto index = find_column(columns, listed))
            is_listed[*index] = true;
        else
            missing.push_back(listed);
    }
    for (std::size_t i = 0; i < columns.size(); ++i) {
        const bool is_key = std::ranges::count(key, i) > 0;
        if ((is_key || is_listed[i]) && !columns[i].may_select)
            return Error{fmt::format("the role lacks SELECT on the column '{}' of {}", columns[i].name, name)};
        if (is_key ? is_hash : is_listed[i] || (line.columns.empty() && columns[i].may_select)) fields.push_back(i);
    }
    if (is_hash || fields.size() == 1) return {};
    return Error{
        fmt::format("a string needs one column besides the key, but {} has {}; add 'columns COLUMN' to the table "
                    "line, or set 'type hash' in keel.conf",
                    name, fields.size())};
}

std::vector<std::string> Table::key_names() const {
    std::vector<std::string> names(key.size());
    std::ranges::transform(key, names.begin(), [this](std::size_t i) { return quote_name(columns[i].name); });
    return names;
}

}  // namespace keel::connector
