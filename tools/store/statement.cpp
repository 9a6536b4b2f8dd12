// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/statement.h"

#include <algorithm>
#include <cctype>

namespace keel::connector {

namespace {

constexpr Bytes kKeyParameter = "$key";

bool is_identifier(Bytes token) { return is_quoted_name(token) || (!token.empty() && is_word_byte(token[0])); }

// The size of SQLite's [name] at the start of `text`, or 0. PostgreSQL's subscripts follow their array without a blank.
std::size_t bracketed_size(Bytes text, char previous) {
    if (text[0] != '[' || Bytes{" \t\r\n(,.="}.find(previous) == Bytes::npos) return 0;
    std::size_t end = 1;
    while (end < text.size() && (is_word_byte(text[end]) || text[end] == ' ' || text[end] == '-')) ++end;
    return is_name(text.substr(1, end - 1)) && text.substr(end).starts_with(']') ? end + 1 : 0;
}

std::size_t size_through(Bytes text, Bytes end, std::size_t from) {
    const std::size_t at = text.find(end, from);
    return at == Bytes::npos ? text.size() : at + end.size();
}

std::size_t quoted_size(Bytes text, bool has_escapes) {
    for (std::size_t at = 1; at < text.size(); ++at) {
        const bool is_quote = text[at] == text[0];
        if (is_quote && !text.substr(at + 1).starts_with(text[0])) return at + 1;
        if (is_quote || (has_escapes && text[at] == '\\')) ++at;
    }
    return text.size();
}

std::size_t token_size(Bytes text) {
    if (text.starts_with("--")) return size_through(text, "\n", 2);
    if (text.starts_with("/*")) return size_through(text, "*/", 2);
    if (equal_nocase(text.substr(0, 2), "e'")) return 1 + quoted_size(text.substr(1), true);
    if (is_one_of(text.substr(0, 1), {"'", "\"", "`"})) return quoted_size(text, false);
    if (text[0] != '$' && !is_word_byte(text[0])) return 1;
    std::size_t size = 1;
    for (; size < text.size() && (is_word_byte(text[size]) || text[size] == '$'); ++size) {
        const bool opens_literal = text[0] == '$' && text[size] == '$';  // $tag$...$tag$
        if (opens_literal) return size_through(text, text.substr(0, size + 1), size + 1);
    }
    return size;
}

}  // namespace

Statement::Statement(Bytes sql) : sql_(sql) {
    for (char previous = ' '; !sql.empty();) {
        const Bytes next = sql.substr(0, std::max(token_size(sql), bracketed_size(sql, previous)));
        previous = next.back();
        sql.remove_prefix(next.size());
        if (!is_one_of(next.substr(0, 2), {" ", "\t", "\r", "\n", "--", "/*"})) tokens_.push_back(next);
    }
}

Tokens Statement::tokens() const {
    Tokens all{tokens_};
    while (!all.empty() && all.back() == ";") all = all.first(all.size() - 1);
    return all;
}

bool Statement::uses_key() const { return std::ranges::count(tokens_, kKeyParameter) > 0; }

Bytes Statement::quoted_parameter(Bytes quotes) const {
    const auto found = std::ranges::find_if(tokens_, [quotes](Bytes word) {
        if (word.size() < 4 || quotes.find(word[0]) == Bytes::npos || word[1] != '$') return false;
        if (std::isdigit(static_cast<unsigned char>(word[2])) != 0) return false;
        return std::ranges::all_of(word.substr(2, word.size() - 3), is_word_byte);
    });
    return found == tokens_.end() ? Bytes{} : *found;
}

std::vector<std::string> Statement::parameters() const {
    std::vector<std::string> names;
    for (const Bytes word : tokens_) {
        const bool is_parameter = word.size() > 1 && word.rfind('$') == 0;
        if (is_parameter && std::ranges::count(names, word) == 0) names.emplace_back(word);
    }
    return names;
}

bool Statement::may_miss_row() const {
    if (!equal_nocase(token(0), "insert")) return !is_one_of(token(0), {"select", "call"});
    return std::ranges::any_of(tokens_, [](Bytes word) { return is_one_of(word, {"select", "nothing"}); });
}

bool Statement::has_several_rows() const {
    constexpr Bytes kBetweenRows[] = {")", ",", "("};
    return std::search(tokens_.begin(), tokens_.end(), std::begin(kBetweenRows), std::end(kBetweenRows)) !=
           tokens_.end();
}

std::string Statement::with_backticks() const {
    std::string text{sql_};
    for (auto it = tokens_.rbegin(); it != tokens_.rend(); ++it) {
        if (it->size() < 2 || !it->starts_with('"') || !it->ends_with('"')) continue;
        text.replace(static_cast<std::size_t>(it->data() - sql_.data()), it->size(),
                     quote_name(unquote_name(*it), '`'));
    }
    return text;
}

std::string Statement::numbered() const {
    const std::vector<std::string> names = parameters();
    std::string text{sql_};
    for (auto it = tokens_.rbegin(); it != tokens_.rend(); ++it) {
        const auto name = std::ranges::find(names, *it);
        if (name == names.end()) continue;
        const auto dollar = static_cast<std::size_t>(it->data() - sql_.data());
        text.replace(dollar + 1, it->size() - 1, std::to_string(name - names.begin() + 1));
    }
    return text;
}

Bytes Statement::key_column() const {
    for (std::size_t key = 0; key < tokens_.size(); ++key) {
        if (token(key) != kKeyParameter || token(key + 1) == "|") continue;
        std::size_t at = key - 1;
        while (is_one_of(token(at), {"(", "cast"})) --at;
        if (is_one_of(token(at), {"=", "in", "is"})) {
            at -= token(at - 1) == "=" ? 2U : 1U;
            if (is_identifier(token(at)) && !is_one_of(token(at - 1), {":", "|"})) return token(at);
        } else if (token(key + 1) == "=") {
            for (at = key + 2; token(at + 1) == ".";) at += 2;
            if (is_identifier(token(at)) && !is_one_of(token(at + 1), {"(", "|"})) return token(at);
        }
    }
    return {};
}

std::string Statement::table() const {
    const auto is_source = [](Bytes word) { return is_one_of(word, {"from", "join"}); };
    if (std::ranges::count_if(tokens_, is_source) != 1) return {};
    auto at = static_cast<std::size_t>(std::ranges::find_if(tokens_, is_source) - tokens_.begin()) + 1;
    if (equal_nocase(token(at), "only")) ++at;
    std::string name{token(at)};
    for (; token(at + 1) == "."; at += 2) name.append(".").append(token(at + 2));
    while (!equal_nocase(token(at), "where")) {
        if (!is_identifier(token(at++))) return {};
    }
    return name;
}

}  // namespace keel::connector
