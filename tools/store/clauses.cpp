// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/clauses.h"

#include <algorithm>
#include <cctype>

namespace keel::connector {

bool is_one_of(Bytes token, std::initializer_list<Bytes> words) {
    return std::ranges::any_of(words, [token](Bytes word) { return equal_nocase(token, word); });
}

bool is_word_byte(char c) {
    const auto byte = static_cast<unsigned char>(c);
    return std::isalnum(byte) != 0 || c == '_' || byte >= 0x80;
}

bool is_quoted_name(Bytes token) { return token.size() > 1 && Bytes{"\"`["}.find(token[0]) != Bytes::npos; }

bool is_name(Bytes token) {
    if (token.empty() || token.ends_with('\'') || std::isdigit(static_cast<unsigned char>(token[0])) != 0) return false;
    return is_word_byte(token[0]) || is_quoted_name(token);
}

bool is_qualified_name(Tokens tokens) {
    for (std::size_t at = 0; at < tokens.size(); ++at) {
        if (at % 2 == 0 ? !is_name(tokens[at]) : tokens[at] != ".") return false;
    }
    return tokens.size() % 2 == 1;
}

std::string unquote_name(Bytes token) {
    if (!is_quoted_name(token)) return std::string{token};
    std::string name;
    for (std::size_t at = 1; at + 1 < token.size(); at += token[at] == token[0] ? 2U : 1U) name += token[at];
    return name;
}

std::string quote_name(Bytes name, char quote) {
    std::string text(1, quote);
    for (const char c : name) text.append(c == quote ? 2 : 1, c);
    return text + quote;
}

std::size_t find_outer(Tokens tokens, std::initializer_list<Bytes> words) {
    int parentheses = 0;
    int cases = 0;
    for (std::size_t at = 0; at < tokens.size(); ++at) {
        const Bytes token = tokens[at];
        // Neither t.end nor IS DISTINCT FROM has a keyword in this position.
        if (at > 0 && is_name(token) && tokens[at - 1] == ".") continue;
        if (at > 0 && equal_nocase(token, "from") && equal_nocase(tokens[at - 1], "distinct")) continue;
        if (parentheses == 0 && cases == 0 && is_one_of(token, words)) return at;
        if (token == "(" || token == "[") ++parentheses;
        if (token == ")" || token == "]") --parentheses;
        if (parentheses == 0 && equal_nocase(token, "case")) ++cases;
        if (parentheses == 0 && cases > 0 && equal_nocase(token, "end")) --cases;
    }
    return tokens.size();
}

std::vector<Tokens> split_outer(Tokens tokens, Bytes separator) {
    std::vector<Tokens> parts;
    do {
        parts.push_back(take_until(tokens, {separator}));
    } while (take_words(tokens, {separator}));
    return parts;
}

std::string text_of(Tokens tokens) {
    if (tokens.empty()) return {};
    return {tokens.front().data(), tokens.back().data() + tokens.back().size()};
}

bool take_words(Tokens& tokens, std::initializer_list<Bytes> sequence) {
    if (tokens.size() < sequence.size() || !std::equal(sequence.begin(), sequence.end(), tokens.begin(), equal_nocase))
        return false;
    tokens = tokens.subspan(sequence.size());
    return true;
}

Tokens take_until(Tokens& tokens, std::initializer_list<Bytes> words) {
    const Tokens taken = tokens.first(find_outer(tokens, words));
    tokens = tokens.subspan(taken.size());
    return taken;
}

Tokens take_parentheses(Tokens& tokens) {
    if (!take_words(tokens, {"("})) return {};
    const Tokens inside = take_until(tokens, {")"});
    take_words(tokens, {")"});
    return inside;
}

}  // namespace keel::connector
