// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/regex.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <string>

namespace keel::array {

namespace {

// RE2 expands counted repetitions before it checks its memory limit, and takes quadratic time for optional ones.
constexpr std::size_t kMaxTotalRepetitions = 1024;
constexpr std::size_t kMaxTotalRegexSize = 8192;
constexpr std::int64_t kMaxRegexMemory = 256 << 10;

constexpr ErrorText kEmptyRegex{"ERR regular expression is empty"};
constexpr ErrorText kBackreference{"ERR regular expression backreferences are not supported"};
constexpr ErrorText kUnicodeClass{"ERR invalid regular expression: Unicode classes are not supported"};
constexpr ErrorText kRegexTooComplex{"ERR regular expressions are too complex"};

// The largest number in "n}", "n,}", ",m}" or "n,m}".
std::size_t repetition_count(Bytes bounds) {
    std::uint16_t count = 0;
    const char* const next = std::from_chars(bounds.begin(), bounds.end(), count).ptr;
    if (next != bounds.end() && *next == ',') std::from_chars(next + 1, bounds.end(), count);
    return count;
}

// A quotation, an escape, a class name, the opening of brackets with a literal "]" after it, or else one byte.
Bytes first_regex_token(Bytes rest, bool in_brackets) {
    const auto through = [rest](Bytes end) {
        return rest.substr(0, std::min(rest.find(end, 2), rest.size()) + end.size());
    };
    if (rest.starts_with("\\Q")) return through("\\E");
    if (rest.starts_with('\\')) return rest.substr(0, 2);
    if (in_brackets) return rest.starts_with("[:") && through("]").ends_with(":]") ? through("]") : rest.substr(0, 1);
    if (rest.starts_with("[^]")) return rest.substr(0, 3);
    return rest.substr(0, rest.starts_with("[]") ? 2 : 1);
}

// RE2 would read \< and \> as literals, and omit the vertical tab from \s.
Result<Bytes> translate_escape(Bytes escape, bool in_brackets) {
    const char escaped = escape[1];
    if (escaped >= '1' && escaped <= '9') return kBackreference;
    if (to_lower(escaped) == 'p') return kUnicodeClass;  // slow to compile, and Redis has none
    if (escaped == 's') return Bytes{in_brackets ? "[:space:]" : "[[:space:]]"};
    if (escaped == 'S') return Bytes{in_brackets ? "[:^space:]" : "[[:^space:]]"};
    return !in_brackets && (escaped == '<' || escaped == '>') ? Bytes{"\\b"} : escape;
}

// Whether the text after a "{" is ",m}" or ",}". RE2 would read that as a literal.
bool omits_lower_bound(Bytes bounds) {
    const std::size_t end = bounds.find_first_not_of("0123456789", 1);
    return bounds.starts_with(',') && end != Bytes::npos && bounds[end] == '}';
}

Result<std::string> translate_regex(Bytes rest, std::size_t& repetitions) {
    std::string translated;
    for (bool in_brackets = false; !rest.empty();) {
        const Bytes token = first_regex_token(rest, in_brackets);
        rest.remove_prefix(token.size());
        if (token == "{") repetitions += repetition_count(rest);
        if (token.starts_with('\\') && token.size() > 1) {
            KEEL_TRY(const Bytes escape, translate_escape(token, in_brackets));
            translated += escape;
        } else if (in_brackets || token.starts_with('[')) {
            translated += token;
            in_brackets = token != "]";
        } else if (static_cast<unsigned char>(token[0]) >= 0x80) {
            translated.append("(?-i:").append(token).append(")");  // RE2 would fold a byte of UTF-8 as Latin-1
        } else {
            translated += token == "{" && omits_lower_bound(rest) ? "{0" : token;
        }
    }
    return translated;
}

// Redis' text, where it has one.
Bytes describe_error(const RE2& regex) {
    switch (regex.error_code()) {
        case RE2::ErrorMissingParen: return "Missing ')'";
        case RE2::ErrorMissingBracket: return "Missing ']'";
        case RE2::ErrorTrailingBackslash: return "Trailing backslash";
        case RE2::ErrorRepeatSize: return "Invalid contents of {}";
        case RE2::ErrorRepeatArgument:
        case RE2::ErrorRepeatOp: return "Invalid use of repetition operators";
        case RE2::ErrorBadCharRange:
            return regex.error_arg().starts_with("[:") ? "Unknown character class name" : "Invalid character range";
        default: return regex.error();
    }
}

}  // namespace

RegexCompiler::RegexCompiler(bool ignores_case) {
    options_.set_case_sensitive(!ignores_case);
    options_.set_dot_nl(true);
    options_.set_never_capture(true);
    options_.set_log_errors(false);
    options_.set_max_mem(kMaxRegexMemory);
}

Result<std::unique_ptr<RE2>> RegexCompiler::compile(Bytes pattern) {
    if (pattern.empty()) return kEmptyRegex;
    KEEL_TRY(const std::string translated, translate_regex(pattern, repetitions_));
    if (repetitions_ > kMaxTotalRepetitions) return kRegexTooComplex;
    auto regex = std::make_unique<RE2>(translated, options_);
    if (regex->error_code() == RE2::ErrorPatternTooLarge) return kRegexTooComplex;
    if (!regex->ok()) return Error{fmt::format("ERR invalid regular expression: {}", describe_error(*regex))};
    size_ += std::max(pattern.size(), static_cast<std::size_t>(regex->ProgramSize()));
    if (size_ > kMaxTotalRegexSize) return kRegexTooComplex;
    return regex;
}

}  // namespace keel::array
