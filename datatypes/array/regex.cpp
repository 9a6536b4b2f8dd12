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

// The largest number in "n}", "n,}" or "n,m}".
std::size_t repetition_count(Bytes bounds) {
    std::uint16_t count = 0;
    const char* const next = std::from_chars(bounds.begin(), bounds.end(), count).ptr;
    if (next != bounds.end() && *next == ',') std::from_chars(next + 1, bounds.end(), count);
    return count;
}

// RE2 would read the word boundaries \< and \> as literals.
Result<std::string> translate_regex(Bytes pattern, std::size_t& repetitions) {
    std::string translated{pattern};
    for (std::size_t at = 0; at + 1 < pattern.size(); ++at) {
        if (pattern[at] == '{') repetitions += repetition_count(pattern.substr(at + 1));
        if (pattern[at] != '\\') continue;
        char& escaped = translated[++at];
        if (escaped >= '1' && escaped <= '9') return kBackreference;
        if (to_lower(escaped) == 'p') return kUnicodeClass;  // slow to compile, and Redis has none
        if (escaped == '<' || escaped == '>') escaped = 'b';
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
