// SPDX-License-Identifier: BSD-3-Clause
//
// Finding clauses and lists among the tokens of a Statement. A token is "outer" if no parentheses, brackets or CASE
// enclose it. Keywords match in any case.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::connector {

using Tokens = std::span<const Bytes>;

[[nodiscard]] bool is_one_of(Bytes token, std::initializer_list<Bytes> words);
[[nodiscard]] bool is_word_byte(char c);
// In double quotes, backticks or brackets.
[[nodiscard]] bool is_quoted_name(Bytes token);
// A word that is not a number, or a quoted name.
[[nodiscard]] bool is_name(Bytes token);
// Such as `id` or `public."users".id`.
[[nodiscard]] bool is_qualified_name(Tokens tokens);
[[nodiscard]] std::string unquote_name(Bytes token);
[[nodiscard]] std::string quote_name(Bytes name, char quote = '"');

// The index of the first outer token that is one of `words`, or the number of tokens.
[[nodiscard]] std::size_t find_outer(Tokens tokens, std::initializer_list<Bytes> words);
[[nodiscard]] std::vector<Tokens> split_outer(Tokens tokens, Bytes separator);
// The SQL from the first token to the last.
[[nodiscard]] std::string text_of(Tokens tokens);

// ---- These remove what they match from the front of `tokens`.

bool take_words(Tokens& tokens, std::initializer_list<Bytes> sequence);
Tokens take_until(Tokens& tokens, std::initializer_list<Bytes> words);
// Returns what the parentheses enclose. Empty if `tokens` does not start with one.
Tokens take_parentheses(Tokens& tokens);

}  // namespace keel::connector
