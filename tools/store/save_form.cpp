// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/save_form.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "protocol/base/check.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

SaveForm::Names field_parameters_in(const std::string& sql) {
    SaveForm::Names names = Statement{sql}.parameters();
    std::erase(names, "$key");
    return names;
}

}  // namespace

// table [AS alias] [(columns)] VALUES (values)
struct SaveForm::Insertion {
    Tokens target;
    Tokens table;   // without the alias
    Names columns;  // as in SQL
    std::vector<Tokens> values;

    bool read(Tokens& rest, const ColumnsOf& columns_of) {
        target = take_until(rest, {"(", "values"});
        table = target.first(find_outer(target, {"as"}));
        const Tokens list = take_parentheses(rest);
        if (!is_qualified_name(table) || !take_words(rest, {"values"})) return false;
        values = split_outer(take_parentheses(rest), ",");
        if (list.empty()) {
            for (const std::string& name : columns_of(text_of(table), values.size()))
                columns.push_back(quote_name(name));
        } else {
            for (const Tokens column : split_outer(list, ",")) columns.push_back(text_of(column));
        }
        return columns.size() == values.size();
    }

    // None unless exactly one column has this name, in any case.
    [[nodiscard]] std::optional<std::string> value_of(Bytes column) const {
        const std::string name = unquote_name(column);
        const auto matches = [&name](const std::string& other) { return equal_nocase(unquote_name(other), name); };
        if (std::ranges::count_if(columns, matches) != 1) return std::nullopt;
        const auto index = static_cast<std::size_t>(std::ranges::find_if(columns, matches) - columns.begin());
        return fmt::format("({})", text_of(values[index]));
    }

    // Makes the INSERT an upsert on the columns that get the key.
    [[nodiscard]] std::string conflict_clause() const {
        std::string key;
        std::string list;
        for (std::size_t i = 0; i < columns.size(); ++i) {
            if (Statement{text_of(values[i])}.parameters() == Names{"$key"})
                key.append(key.empty() ? "" : ", ").append(columns[i]);
            else
                list += fmt::format("{0}{1} = excluded.{1}", list.empty() ? "" : ", ", columns[i]);
        }
        return fmt::format("ON CONFLICT ({}) DO UPDATE SET {}", key, list);
    }

    [[nodiscard]] std::optional<std::string> without_excluded(Tokens tokens) const {
        std::string sql;
        const auto is_excluded = [](Bytes token) { return equal_nocase(unquote_name(token), "excluded"); };
        while (true) {
            const auto at = static_cast<std::size_t>(std::ranges::find_if(tokens, is_excluded) - tokens.begin());
            sql += text_of(tokens.first(at));
            if (at == tokens.size()) return sql;
            const auto value =
                at + 2 < tokens.size() && tokens[at + 1] == "." ? value_of(tokens[at + 2]) : std::nullopt;
            if (!value) return std::nullopt;
            tokens = tokens.subspan(at + 3);
            sql.append(at > 0 ? " " : "").append(*value).append(tokens.empty() ? "" : " ");
        }
    }
};

SaveForm::SaveForm(Bytes sql, const LoadForm& load, const ColumnsOf& columns_of) {
    const Statement statement{sql};
    const Tokens all = statement.tokens();
    for (std::size_t at = 0; at + 1 < all.size(); ++at)
        replaces_row_ |= equal_nocase(all[at], "replace") && equal_nocase(all[at + 1], "into");
    Tokens rest = all;
    Insertion insertion;
    if (take_words(rest, {"update"})) {
        if (take_words(rest, {"or", "replace"})) without_replace_ = fmt::format("UPDATE {}", text_of(rest));
        if (read_update(rest)) kind_ = Kind::update;
    } else if (take_words(rest, {"insert", "into"})) {
        if (!insertion.read(rest, columns_of) || !take_words(rest, {"on", "conflict"})) return;
        insert_ = text_of(all.first(all.size() - rest.size()));
        if (read_upsert(rest, insertion)) kind_ = Kind::upsert;
        may_lack_loaded_row_ = !load.returns_rows_of(text_of(insertion.table));
    } else if (take_words(rest, {"insert", "or", "replace", "into"}) || take_words(rest, {"replace", "into"})) {
        insert_ = fmt::format("INSERT INTO {}", text_of(rest));
        if (!insertion.read(rest, columns_of) || !rest.empty()) return;
        if (read_replace(insertion, load)) kind_ = Kind::replace;
        if (!columns_of(text_of(insertion.table), insertion.values.size()).empty())
            without_replace_ = fmt::format("{} {}", insert_, insertion.conflict_clause());
    }
}

bool SaveForm::read_update(Tokens rest) {
    update_head_ = fmt::format("UPDATE {} SET", text_of(take_until(rest, {"set"})));
    if (!take_words(rest, {"set"})) return false;
    for (const Tokens tokens : split_outer(take_until(rest, {"from", "where", "returning", "order", "limit"}), ","))
        assignments_.push_back({.in_upsert = {}, .in_update = text_of(tokens)});
    update_tail_ = text_of(rest);
    is_conditional_ = true;
    return true;
}

bool SaveForm::read_upsert(Tokens rest, const Insertion& insertion) {
    const Tokens conflict = take_parentheses(rest);
    if (!take_words(rest, {"do", "update", "set"}) || find_outer(rest, {"on"}) < rest.size()) return false;
    insert_ += fmt::format(" ({})", text_of(conflict));
    update_head_ = fmt::format("UPDATE {} SET", text_of(insertion.target));
    for (const Tokens column : split_outer(conflict, ",")) {
        const auto value = column.size() == 1 ? insertion.value_of(column[0]) : std::nullopt;
        if (!value || !field_parameters_in(*value).empty()) return false;
        update_tail_ += fmt::format("{} {} = {}", update_tail_.empty() ? "WHERE" : " AND", column[0], *value);
    }
    if (!Statement{update_tail_}.uses_key()) return false;
    for (const Tokens tokens : split_outer(take_until(rest, {"where", "returning"}), ",")) {
        const auto text = insertion.without_excluded(tokens);
        if (!text) return false;
        assignments_.push_back({.in_upsert = text_of(tokens), .in_update = *text});
    }
    upsert_tail_ = text_of(rest);
    is_conditional_ = take_words(rest, {"where"});
    if (is_conditional_) {
        const auto condition = insertion.without_excluded(take_until(rest, {"returning"}));
        if (!condition) return false;
        update_tail_ += fmt::format(" AND ({})", *condition);
    }
    if (!rest.empty()) update_tail_ += fmt::format(" {}", text_of(rest));
    return true;
}

bool SaveForm::read_replace(const Insertion& insertion, const LoadForm& load) {
    if (!load.returns_rows_of(text_of(insertion.table))) return false;
    update_head_ = fmt::format("UPDATE {}{}{} SET", load.table, load.alias.empty() ? "" : " AS ", load.alias);
    update_tail_ = "WHERE " + load.condition;
    for (std::size_t i = 0; i < insertion.columns.size(); ++i) {
        const std::string value = text_of(insertion.values[i]);
        if (Statement{value}.parameters() == Names{"$key"}) continue;
        assignments_.push_back({.in_upsert = {}, .in_update = fmt::format("{} = {}", insertion.columns[i], value)});
    }
    return true;
}

std::string SaveForm::assignments(const Names& changed, std::string Assignment::*text) const {
    KEEL_CHECK(kind_ != Kind::other);
    std::string list;
    for (const Assignment& assignment : assignments_) {
        const Names used = field_parameters_in(assignment.in_update);
        if (used.empty() || std::ranges::find_first_of(used, changed) != used.end())
            list.append(list.empty() ? "" : ", ").append(assignment.*text);
    }
    return list;
}

std::string SaveForm::update(const Names& changed) const {
    const std::string list = assignments(changed, &Assignment::in_update);
    return list.empty() ? list : fmt::format("{} {} {}", update_head_, list, update_tail_);
}

std::string SaveForm::upsert(const Names& changed) const {
    KEEL_CHECK(kind_ == Kind::upsert);
    const std::string list = assignments(changed, &Assignment::in_upsert);
    if (list.empty()) return insert_ + " DO NOTHING";
    return fmt::format("{} DO UPDATE SET {}{}{}", insert_, list, upsert_tail_.empty() ? "" : " ", upsert_tail_);
}

}  // namespace keel::connector
