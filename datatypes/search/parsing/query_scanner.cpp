// SPDX-License-Identifier: BSD-3-Clause
//
// Words end where the tokenizer ends them, so a query finds what was indexed.
#include "datatypes/search/parsing/query_scanner.h"

#include <fmt/core.h>

#include "datatypes/search/parsing/option_values.h"
#include "datatypes/search/text/tokenizer.h"

namespace keel::search::syntax {
namespace {

// Each use of a parameter is a copy, so a short query could otherwise take any amount of memory.
constexpr std::size_t kMaxSubstitutedBytes = std::size_t{16} << 20;

bool is_blank(char c) { return static_cast<unsigned char>(c) <= ' '; }

}  // namespace

std::string unescaped(Bytes token) {
    std::string text{token};
    remove_escapes(text);
    return text;
}

bool QueryScanner::is_at_word(std::size_t ahead) const {
    return is_word_byte(peek(ahead)) || (peek(ahead) == '\\' && offset_ + ahead + 1 < text_.size());
}

Bytes QueryScanner::read_word() {
    const std::size_t start = offset_;
    while (is_at_word()) offset_ += peek() == '\\' ? 2U : 1U;
    return text_.substr(start, offset_ - start);
}

Bytes QueryScanner::read_until(Bytes terminators) {
    const std::size_t start = offset_;
    for (read_word(); !is_blank(peek()) && terminators.find(peek()) == Bytes::npos; read_word()) ++offset_;
    return text_.substr(start, offset_ - start);
}

std::optional<std::size_t> QueryScanner::find_closing_quote() const {
    for (std::size_t i = offset_ + 1; i < text_.size(); i += text_[i] == '\\' ? 2U : 1U) {
        if (text_[i] == text_[offset_]) return i;
    }
    return std::nullopt;
}

std::optional<Bytes> QueryScanner::read_quoted() {
    if (peek() != '"' && peek() != '\'') return std::nullopt;
    const auto end = find_closing_quote();
    if (!end) return std::nullopt;
    const std::size_t start = std::exchange(offset_, *end + 1) + 1;
    return text_.substr(start, *end - start);
}

Result<Bytes> QueryScanner::read_parameter() {
    if (peek() != '$' || !is_at_word(1)) return syntax_error();
    KEEL_TRY(require_dialect_2("a parameter"));
    ++offset_;
    const Bytes name = read_word();
    const auto found = options_.parameters.find(name);
    if (found == options_.parameters.end()) return Error{fmt::format("No such parameter `{}`", excerpt(name))};
    substituted_bytes_ += found->second.size();
    if (substituted_bytes_ > kMaxSubstitutedBytes) {
        return Error{fmt::format("Query uses more than {} bytes of parameters", kMaxSubstitutedBytes)};
    }
    return Bytes{found->second};
}

void QueryScanner::skip_blanks() {
    while (!is_at_end() && is_blank(peek())) ++offset_;
}

bool QueryScanner::is_at_separator() const {
    constexpr Bytes kOperators = "()[]{}|-~%*\":;";
    if (is_at_end() || is_at_word()) return false;
    switch (peek()) {
        case ' ': return true;
        case '@':
        case '$': return !is_at_word(1);
        case '=': return peek(1) != '>';
        case '\'': return is_dialect_1() || !find_closing_quote();
        default: return kOperators.find(peek()) == Bytes::npos;
    }
}

void QueryScanner::skip_separators() {
    while (is_at_separator()) ++offset_;
}

Status QueryScanner::expect(Bytes symbol) {
    if (!accept(symbol)) return syntax_error();
    return {};
}

bool QueryScanner::accept_keyword(Bytes keyword) {
    skip_blanks();
    if (!equal_nocase(text_.substr(offset_, keyword.size()), keyword) || is_at_word(keyword.size())) return false;
    offset_ += keyword.size();
    return true;
}

bool QueryScanner::accept_arrow(Bytes bracket) {
    skip_blanks();
    const std::size_t start = offset_;
    if (accept_adjacent("=>") && accept(bracket)) return true;
    offset_ = start;
    return false;
}

Result<Bytes> QueryScanner::read_value() {
    skip_blanks();
    if (peek() == '$') return read_parameter();
    if (const auto quoted = read_quoted()) return *quoted;
    const Bytes value = read_until("()[]{}|,;=@$");
    if (value.empty()) return syntax_error();
    return value;
}

Status QueryScanner::read_attributes(absl::FunctionRef<Status(Bytes, Bytes)> apply) {
    while (accept_arrow("{")) {
        while (accept("$")) {
            const Bytes name = read_word();
            KEEL_TRY(expect(":"));
            KEEL_TRY(const Bytes value, read_value());
            KEEL_TRY(apply(name, value));
            if (!accept(";")) break;
        }
        KEEL_TRY(expect("}"));
    }
    return {};
}

Status QueryScanner::count_operand() {
    if (++operand_count_ <= kMaxOperands) return {};
    return error_at(offset_, fmt::format("Query has more than {} operands", kMaxOperands));
}

Status QueryScanner::require_dialect_2(Bytes feature) const {
    if (!is_dialect_1()) return {};
    return Error{fmt::format("{}: {} needs DIALECT 2 or higher", syntax_error().text(), feature)};
}

// Like Redis, names the word at the offset, or else the last word before it.
Error QueryScanner::error_at(std::size_t offset, Bytes problem) const {
    std::size_t end = offset;
    if (end < text_.size() && (text_[end] == '@' || text_[end] == '$')) ++end;
    while (end < text_.size() && is_word_byte(text_[end])) ++end;
    while (end > 0 && !is_word_byte(text_[end - 1])) --end;
    std::size_t start = end;
    while (start > 0 && is_word_byte(text_[start - 1])) --start;
    const Bytes near = start < end ? text_.substr(start, end - start) : text_.substr(offset, 1);
    return Error{fmt::format("{} at offset {} near {}", problem, offset, excerpt(near))};
}

}  // namespace keel::search::syntax
