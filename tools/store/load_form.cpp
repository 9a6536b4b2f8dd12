// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/load_form.h"

#include <algorithm>
#include <optional>

#include "protocol/base/check.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

// Returns `tokens` without one enclosing pair of parentheses, cast or COLLATE.
Tokens unwrap_once(Tokens tokens) {
    Tokens rest = tokens;
    const bool is_cast = take_words(rest, {"cast"});
    if (Tokens inside = take_parentheses(rest); !inside.empty() && rest.empty())
        return is_cast ? take_until(inside, {"as"}) : inside;
    rest = tokens;
    const Tokens operand = take_until(rest, {":", "collate"});
    const auto is_in_type = [](Bytes token) { return is_name(token) || token == ":" || token == "."; };
    return std::ranges::all_of(rest, is_in_type) ? operand : tokens;
}

std::optional<KeyComparison> compare_with_key(Tokens column, Tokens value) {
    const Tokens name = column.first(find_outer(column, {"collate"}));
    if (!is_qualified_name(name)) return std::nullopt;
    KeyComparison comparison{.column = text_of(name), .part = {}, .is_plain = name.size() == column.size()};
    for (Tokens inner = unwrap_once(value); inner.size() < value.size(); inner = unwrap_once(value)) {
        value = inner;
        comparison.is_plain = false;
    }
    if (value.size() == 1 && value[0] == "$key") return comparison;
    if (value.empty() || !is_one_of(value[0], {"split_part", "substr", "substring"})) return std::nullopt;
    Tokens rest = value.subspan(1);
    const Tokens arguments = take_parentheses(rest);
    if (!rest.empty() || std::ranges::count(arguments, "$key") == 0) return std::nullopt;
    comparison.part = text_of(value);
    comparison.is_plain = false;
    return comparison;
}

void find_comparisons(Tokens condition, std::vector<KeyComparison>& found) {
    if (find_outer(condition, {"or", "select"}) < condition.size()) return;
    for (Tokens right : split_outer(condition, "and")) {
        Tokens rest = right;
        if (const Tokens inside = take_parentheses(rest); !inside.empty() && rest.empty()) {
            find_comparisons(inside, found);
            continue;
        }
        const Tokens left = take_until(right, {"="});
        if (!take_words(right, {"=", "="}) && !take_words(right, {"="})) continue;
        auto comparison = compare_with_key(left, right);
        if (!comparison) comparison = compare_with_key(right, left);
        if (comparison) found.push_back(std::move(*comparison));
    }
}

// Removes `AS alias` or `alias` from the end, and returns the alias.
Bytes take_alias(Tokens& tokens) {
    if (tokens.size() < 2 || !is_name(tokens.back()) || is_one_of(tokens[tokens.size() - 2], {".", ":"})) return {};
    const Bytes alias = tokens.back();
    tokens = tokens.first(tokens.size() - (equal_nocase(tokens[tokens.size() - 2], "as") ? 2 : 1));
    return alias;
}

// A cast to text loses nothing.
bool is_stored_column(Tokens item) {
    take_alias(item);
    const Tokens name = take_until(item, {":"});
    take_words(item, {":", ":", "text"});
    return is_qualified_name(name) && item.empty();
}

}  // namespace

LoadForm::LoadForm(Bytes sql) {
    const Statement statement{sql};
    const Tokens all = statement.tokens();
    text = text_of(all);
    Tokens rest = all;
    const bool is_compound = find_outer(all, {"union", "intersect", "except"}) < all.size();
    hides_expressions_ = !take_until(rest, {"select"}).empty() || is_compound;
    if (!take_words(rest, {"select"})) return;
    if (take_words(rest, {"distinct", "on"})) take_parentheses(rest);
    take_words(rest, {"distinct"});
    const Tokens list = take_until(rest, {"from"});
    for (const Tokens item : split_outer(list, ",")) {
        if (!item.empty() && item.back() == "*")
            items_.push_back(Item::star);
        else
            items_.push_back(is_stored_column(item) ? Item::column : Item::expression);
    }
    if (!take_words(rest, {"from"}) || is_compound) return;
    list_end_ = text_of(all.first(all.size() - rest.size() - 1)).size();
    Tokens source = take_until(rest, {"where"});
    const auto is_select = [](Bytes token) { return equal_nocase(token, "select"); };
    hides_expressions_ |= std::ranges::any_of(source, is_select);
    if (!take_words(rest, {"where"})) return;
    const Tokens where = take_until(rest, {"group", "having", "window", "order", "limit", "offset", "fetch", "for"});
    find_comparisons(where, comparisons);
    const auto is_and = [](Bytes token) { return equal_nocase(token, "and"); };
    has_filter = std::ranges::count_if(where, is_and) >= std::ssize(comparisons);

    const Bytes source_alias = take_alias(source);
    if (!is_qualified_name(source) || std::ranges::count_if(all, is_select) > 1) return;
    table = text_of(source);
    alias = source_alias;
    condition = text_of(where);
}

std::string LoadForm::with_columns(const std::vector<std::string>& expressions) const {
    KEEL_CHECK(!comparisons.empty());
    std::string sql = text.substr(0, list_end_);
    // The names cannot capture a name in ORDER BY.
    for (const std::string& expression : expressions) sql.append(", ").append(expression).append(" AS keel_id");
    return sql.append(text, list_end_);
}

bool LoadForm::returns_rows_of(Bytes name) const {
    if (table.empty() || std::ranges::count(items_, Item::expression) == std::ssize(items_)) return false;
    return equal_nocase(unquote_name(table), unquote_name(name));
}

std::vector<bool> LoadForm::computed_columns(std::size_t count) const {
    std::vector<bool> computed(count, hides_expressions_);
    const auto stars = std::ranges::count(items_, Item::star);
    std::size_t column = 0;
    for (const Item item : items_) {
        // With several stars, the position of an expression is unknown.
        if (item == Item::expression && stars > 1) return std::vector<bool>(count, true);
        if (item == Item::expression && column < count) computed[column] = true;
        column += item == Item::star ? count + 1 - items_.size() : 1;
    }
    return computed;
}

}  // namespace keel::connector
