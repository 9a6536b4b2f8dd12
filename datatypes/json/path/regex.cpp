// SPDX-License-Identifier: BSD-3-Clause
//
// Translates patterns for RE2, and charges their compilation and matching to the budget.
//
// In Redis \d, \s and \w cover Unicode; in RE2 they cover ASCII. Their Unicode forms compile to large programs, so they
// are substituted only for text that is not ASCII.
#include "datatypes/json/path/regex.h"

#include <re2/re2.h>

#include <charconv>

#include "datatypes/json/path/scanner.h"

namespace keel::json::jsonpath {
namespace {

constexpr std::size_t kMaxCachedPatterns = 64;
constexpr std::int64_t kMaxRegexMemory = 2 << 20;
constexpr std::int64_t kMaxPrimaryRegexMemory = 64 << 20;
constexpr std::size_t kStepsPerPatternByte = 64;
constexpr std::size_t kStepsPerUnicodeClass = 4096;
constexpr std::size_t kStepsPerInstruction = 8;

struct ClassEscape {
    Bytes escape;
    Bytes negated_escape;
    Bytes members;
    Bytes ascii_members;
};

// RE2 lacks the category Cn (unassigned), and omits it from C.
constexpr ClassEscape kClassEscapes[] = {
    {R"(\d)", R"(\D)", R"(\p{Nd})", R"(\d)"},
    {R"(\s)", R"(\S)", R"(\v\x85\s\pZ)", R"(\v\s)"},
    {R"(\w)", R"(\W)", R"(\pL\pM\p{Nd}\p{Nl}\p{Pc})", R"(\w)"},
    {R"(\P{Cn})", R"(\p{Cn})", R"(\pL\pM\pN\pP\pS\pZ\pC)", "[:ascii:]"},
    {R"(\P{C})", R"(\p{C})", R"(\pL\pM\pN\pP\pS\pZ)", "[:print:]"},
};

struct Translation {
    std::string pattern;
    std::size_t max_states = 0;  // an upper bound on the positions in the pattern that one character can advance
};

// Translates the escape at the start of `rest`, and returns its size. RE2 cannot negate a part of a class.
std::size_t translate_escape(Bytes rest, bool is_in_class, bool is_unicode, std::string& out) {
    for (const ClassEscape& known : kClassEscapes) {
        const bool is_negated = !is_in_class && rest.starts_with(known.negated_escape);
        if (!is_negated && !rest.starts_with(known.escape)) continue;
        if (!is_in_class) out += is_negated ? "[^" : "[";
        out += is_unicode ? known.members : known.ascii_members;
        if (!is_in_class) out += ']';
        return known.escape.size();
    }
    out += rest.substr(0, 2);
    return 2;
}

// The largest count of `{n}`, `{n,}` or `{n,m}` at the start of `rest`, and at least 1.
std::size_t repeat_count(Bytes rest) {
    std::uint16_t count = 1;
    const char* const next = std::from_chars(rest.begin() + 1, rest.end(), count).ptr;
    if (next != rest.end() && *next == ',') std::from_chars(next + 1, rest.end(), count);
    return std::max<std::size_t>(count, 1);
}

Translation translate(Bytes pattern, RegexUse use, bool is_unicode) {
    const bool is_iregexp = use != RegexUse::match_operator && pattern.find("(?") == Bytes::npos;
    Translation out;
    std::size_t first_member = 0;  // of the open class; 0 outside a class
    for (std::size_t at = 0; at < pattern.size();) {
        const Bytes rest = pattern.substr(at);
        const bool is_in_class = first_member != 0;
        if (!is_in_class) ++out.max_states;
        if (rest[0] == '\\') {
            at += translate_escape(rest, is_in_class, is_unicode, out.pattern);
            continue;
        }
        std::size_t size = 1;
        if (is_in_class) {
            const std::size_t name_end = rest.substr(0, sizeof "[:^xdigit:]").find(":]");
            if (rest.starts_with("[:") && name_end != Bytes::npos) size = name_end + 2;
            if (rest[0] == ']' && at != first_member) first_member = 0;
        } else if (rest[0] == '[') {
            first_member = at + (rest.starts_with("[^") ? 2 : 1);
        } else if (rest[0] == '<' && out.pattern.ends_with("(?") && !out.pattern.ends_with("\\(?")) {
            out.pattern += 'P';  // RE2 spells a named group (?P<name>...)
        } else if (rest[0] == '{' && at > 0) {
            const std::size_t repeated = pattern[at - 1] == ')' ? out.max_states : 1;
            out.max_states = std::min<std::size_t>(out.max_states + repeated * repeat_count(rest), INT32_MAX);
        }
        out.pattern += rest[0] == '.' && is_iregexp && !is_in_class ? R"([^\n\r])" : rest.substr(0, size);
        at += size;
    }
    if (pattern.find("\\Q") != Bytes::npos) out.max_states = INT32_MAX;  // RE2's quoting hides brackets from this scan
    return out;
}

std::size_t steps_to_parse(Bytes pattern) {
    std::size_t steps = kStepsPerPatternByte * (1 + pattern.size());
    for (std::size_t at = 1; at < pattern.size(); ++at) {
        if (pattern[at - 1] == '\\' && to_lower(pattern[at]) == 'p') steps += kStepsPerUnicodeClass;
    }
    return steps;
}

RE2::Options regex_options(const Budget& budget) {
    RE2::Options options{RE2::Quiet};
    options.set_never_capture(true);
    options.set_max_mem(budget.is_limited() ? kMaxRegexMemory : kMaxPrimaryRegexMemory);
    return options;
}

}  // namespace

struct RegexCache::Compiled {
    Compiled(Bytes original, const Translation& translation, const RE2::Options& options)
        : pattern(original),
          regex(translation.pattern, options),
          instructions(static_cast<std::size_t>(std::max(regex.ProgramSize(), 0))),
          max_states(std::min(translation.max_states, instructions)) {}

    std::string pattern;
    RE2 regex;
    std::size_t instructions;
    std::size_t max_states;
};

bool RegexCache::matches(Bytes text, Bytes pattern, RegexUse use, Budget& budget) {
    if (budget.is_limited() && pattern.size() > kMaxPatternBytes) budget.fail(kRegexTooLarge);
    if (!budget.spend_on_text(pattern) || !budget.spend_on_text(text)) return false;
    const bool is_unicode = !std::ranges::all_of(text, is_ascii);
    auto found = compiled_.find({pattern, use, is_unicode});
    if (found == compiled_.end()) {
        const Translation translation = translate(pattern, use, is_unicode);
        if (!budget.spend(steps_to_parse(translation.pattern))) return false;
        if (compiled_.size() == kMaxCachedPatterns) compiled_.clear();
        const auto added = std::make_shared<Compiled>(pattern, translation, regex_options(budget));
        found = compiled_.try_emplace({added->pattern, use, is_unicode}, added).first;
        const RE2::ErrorCode error = added->regex.error_code();
        if (error == RE2::ErrorPatternTooLarge || error == RE2::ErrorRepeatSize) budget.fail(kRegexTooLarge);
        if (!budget.spend(kStepsPerInstruction * added->instructions)) return false;
    }
    const Compiled& compiled = *found->second;
    if (!compiled.regex.ok() || !budget.spend(text.size() * compiled.max_states / kBytesPerStep)) return false;
    const RE2::Anchor anchor = use == RegexUse::match ? RE2::ANCHOR_BOTH : RE2::UNANCHORED;
    return compiled.regex.Match({text.data(), text.size()}, 0, text.size(), anchor, nullptr, 0);
}

}  // namespace keel::json::jsonpath
