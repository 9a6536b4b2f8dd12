// SPDX-License-Identifier: BSD-3-Clause
//
// Translates patterns for RE2, and charges their compilation and matching to the budget.
//
// In Redis \d, \s and \w cover Unicode; in RE2 they cover ASCII. Their Unicode forms compile to large programs, so they
// are substituted only for text that is not ASCII.
#include "datatypes/json/path/regex.h"

#include <re2/re2.h>

#include <charconv>
#include <vector>

#include "datatypes/json/path/budget.h"
#include "datatypes/json/path/scanner.h"

namespace keel::json::jsonpath {
namespace {

constexpr std::size_t kMaxCachedPatterns = 64;
constexpr std::int64_t kMaxRegexMemory = 2 << 20;
constexpr std::int64_t kMaxPrimaryRegexMemory = 64 << 20;
constexpr std::size_t kStepsPerPatternByte = 64;
constexpr std::size_t kStepsPerUnicodeClass = 4096;
constexpr std::size_t kMaxStatesPerRepetition = 1 << 20;  // prevents overflow; more than a client can compile
constexpr std::size_t kStatePairsPerStep = 16;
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
    const bool has_braces = rest.starts_with("\\x{") || equal_nocase(rest.substr(0, 3), "\\p{");
    const Bytes escape = rest.substr(0, has_braces ? std::min(rest.find('}'), rest.size()) + 1 : 2);
    out += escape == "\\Q" ? "\\q" : escape;  // makes RE2's quoting invalid, as it is in Redis
    return escape.size();
}

// The size of `{n}`, `{n,}` or `{n,m}` at the start of `rest`, or 0.
std::size_t repetition_size(Bytes rest) {
    static const RE2 kRepetition{R"(\{(0|[1-9]\d{0,3})(,(0|[1-9]\d{0,3})?)?\})"};
    re2::StringPiece after{rest.data(), rest.size()};
    return rest[0] == '{' && RE2::Consume(&after, kRepetition) ? rest.size() - after.size() : 0;
}

// Its largest count, and at least 1.
std::size_t repeat_count(Bytes rest) {
    std::uint16_t count = 1;
    const char* const next = std::from_chars(rest.begin() + 1, rest.end(), count).ptr;
    if (next != rest.end() && *next == ',') std::from_chars(next + 1, rest.end(), count);
    return std::max<std::size_t>(count, 1);
}

// Translates the class at the start of `rest`, and returns its size.
std::size_t translate_class(Bytes rest, bool is_unicode, std::string& out) {
    const std::size_t first_member = rest.starts_with("[^") ? 2 : 1;
    out += rest.substr(0, first_member);
    std::size_t at = first_member;
    while (at < rest.size() && (rest[at] != ']' || at == first_member)) {
        if (rest[at] == '\\') {
            at += translate_escape(rest.substr(at), true, is_unicode, out);
            continue;
        }
        const Bytes name = rest.substr(at, sizeof "[:^xdigit:]");
        const std::size_t name_end = name.starts_with("[:") ? name.find(":]", 2) : Bytes::npos;
        const std::size_t size = name_end == Bytes::npos ? 1 : name_end + 2;
        out += rest.substr(at, size);
        at += size;
    }
    if (at < rest.size()) out += ']';
    return at + 1;
}

// Counts the positions in a pattern after its repetitions are expanded.
class StateCounter {
  public:
    // `rest` starts with a character, an escape or a class.
    void add(Bytes rest) {
        if (rest[0] == '(') {
            // A repetition after flags such as (?i) applies to what precedes them.
            const std::size_t end = rest.find_first_not_of("?imsU-", 1);
            group_starts_.push_back(end != Bytes::npos && rest[end] == ')' ? atom_start_ : states_);
        } else if (rest[0] == ')' && !group_starts_.empty()) {
            atom_start_ = group_starts_.back();
            group_starts_.pop_back();
        } else if (repetition_size(rest) > 0) {
            states_ += std::min((states_ - atom_start_) * (repeat_count(rest) - 1), kMaxStatesPerRepetition);
        } else if (Bytes{"*+?"}.find(rest[0]) == Bytes::npos) {
            atom_start_ = states_++;
        }
    }
    [[nodiscard]] std::size_t states() const { return states_; }

  private:
    std::size_t states_ = 0;
    std::size_t atom_start_ = 0;
    std::vector<std::size_t> group_starts_;
};

Translation translate(Bytes pattern, RegexUse use, bool is_unicode) {
    const bool is_iregexp = use != RegexUse::match_operator && pattern.find("(?") == Bytes::npos;
    std::string out;
    StateCounter counter;
    for (std::size_t at = 0; at < pattern.size();) {
        const Bytes rest = pattern.substr(at);
        counter.add(rest);
        if (rest[0] == '\\') {
            at += translate_escape(rest, false, is_unicode, out);
        } else if (rest[0] == '[') {
            at += translate_class(rest, is_unicode, out);
        } else if (rest.starts_with("(?<")) {
            out += "(?P";  // RE2 spells a named group (?P<name>...)
            at += 2;
        } else {
            const Bytes token = rest.substr(0, std::max<std::size_t>(repetition_size(rest), 1));
            out += token == "." && is_iregexp ? R"([^\n\r])" : token;
            at += token.size();
        }
    }
    return {std::move(out), counter.states()};
}

// RE2 needs quadratic time to compile a sequence of optional atoms, such as a{0,999}a{0,999}.
std::size_t steps_to_compile(const Translation& translation) {
    const Bytes pattern = translation.pattern;
    std::size_t steps = kStepsPerPatternByte * (1 + pattern.size());
    steps += translation.max_states * translation.max_states / kStatePairsPerStep;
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
        if (!budget.spend(steps_to_compile(translation))) return false;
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
