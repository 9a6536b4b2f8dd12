// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/filter.h"

#include <algorithm>
#include <cstring>

#include "protocol/base/glob.h"
#include "protocol/resp/errors.h"

namespace keel::array {

namespace {

constexpr std::size_t kMaxPredicates = 250;
constexpr std::size_t kMaxRegexBytes = 2048;
constexpr ErrorText kTooManyPredicates{"ERR too many predicates, maximum is 250"};
constexpr ErrorText kRegexTooLong{"ERR regular expression is too long, maximum is 2048 bytes"};

}  // namespace

Status Filter::parse_option(Args& args) {
    if (args.accept("AND")) {
        needs_all_ = true;
    } else if (args.accept("OR")) {
        needs_all_ = false;
    } else if (args.accept("NOCASE")) {
        ignores_case_ = true;
    } else {
        return parse_predicate(args);
    }
    return {};
}

Status Filter::parse_predicate(Args& args) {
    static constexpr std::pair<Bytes, Test> kTests[] = {
        {"EXACT", Test::exact}, {"MATCH", Test::substring}, {"GLOB", Test::glob}, {"RE", Test::regex}};
    for (const auto& [keyword, test] : kTests) {
        if (!args.accept_with_value(keyword)) continue;
        if (predicates_.size() == kMaxPredicates) return kTooManyPredicates;
        if (test == Test::regex && args.peek().size() > kMaxRegexBytes) return kRegexTooLong;
        predicates_.push_back({test, std::string{args.next<Bytes>()}});
        return {};
    }
    return errors::kSyntax;
}

Status Filter::compile() {
    if (predicates_.empty()) return errors::kSyntax;
    RegexCompiler compiler{ignores_case_};
    cost_ = predicates_.size();
    for (Predicate& predicate : predicates_) {
        if (predicate.test == Test::substring && ignores_case_) predicate.pattern = lower(predicate.pattern);
        if (predicate.test == Test::glob) cost_ += predicate.pattern.size();
        if (predicate.test != Test::regex) continue;
        KEEL_TRY(predicate.regex, compiler.compile(predicate.pattern));
        cost_ += static_cast<std::size_t>(predicate.regex->ProgramSize());
    }
    return {};
}

bool Filter::matches(Bytes text) {
    const auto holds = [&](const Predicate& predicate) { return satisfies(predicate, text); };
    return needs_all_ ? std::ranges::all_of(predicates_, holds) : std::ranges::any_of(predicates_, holds);
}

bool Filter::satisfies(const Predicate& predicate, Bytes text) {
    const Bytes pattern = predicate.pattern;
    switch (predicate.test) {
        case Test::exact: return ignores_case_ ? equal_nocase(text, pattern) : text == pattern;
        // As in Redis, `*` does not match the empty string.
        case Test::glob: return text.empty() ? pattern.empty() : glob_match(pattern, text, ignores_case_);
        case Test::regex: return RE2::PartialMatch({text.data(), text.size()}, *predicate.regex);
        case Test::substring: break;
    }
    if (ignores_case_) {
        lowercase_text_.resize(text.size());
        std::ranges::transform(text, lowercase_text_.begin(), [](char c) { return to_lower(c); });
        text = lowercase_text_;
    }
    // Unlike find(), memmem takes linear time.
    return memmem(text.data(), text.size(), pattern.data(), pattern.size()) != nullptr;
}

}  // namespace keel::array
