// SPDX-License-Identifier: BSD-3-Clause
//
// Matching allocates nothing. A byte that is not UTF-8 counts as one character.
#include "datatypes/search/text/pattern.h"

#include <algorithm>
#include <cstring>

#include "protocol/base/utf8.h"

namespace keel::search {
namespace {

// Of the first character; 0 if there is none.
std::size_t character_bytes(Bytes text) {
    if (text.empty()) return 0;
    return static_cast<unsigned char>(text[0]) < 0x80 ? 1 : std::max<std::size_t>(utf8_character_size(text), 1);
}

bool contains_infix(Bytes term, Bytes infix) {
    // find() starts faster, but only memmem() takes linear time.
    constexpr std::size_t kMaxShortTermBytes = 64;
    if (term.size() <= kMaxShortTermBytes) return term.find(infix) != Bytes::npos;
    return memmem(term.data(), term.size(), infix.data(), infix.size()) != nullptr;
}

// Consumes `?` or a literal byte from the pattern, and what it matches from the term, which is not empty.
bool consume_wildcard_element(Bytes& pattern, Bytes& term) {
    if (pattern.empty()) return false;
    const bool is_any = pattern[0] == '?';
    if (pattern[0] == '\\' && pattern.size() > 1) pattern.remove_prefix(1);
    if (!is_any && pattern[0] != term[0]) return false;
    pattern.remove_prefix(1);
    term.remove_prefix(is_any ? character_bytes(term) : 1);
    return true;
}

// Only the latest star is retried, so the time is at most the product of the two lengths.
bool matches_wildcard(Bytes pattern, Bytes term) {
    Bytes after_star;
    Bytes retried_term;
    while (!term.empty()) {
        if (pattern.starts_with('*')) {
            pattern.remove_prefix(1);
            if (pattern.empty()) return true;
            after_star = pattern;
            retried_term = term;
        } else if (!consume_wildcard_element(pattern, term)) {
            if (after_star.empty()) return false;
            retried_term.remove_prefix(character_bytes(retried_term));
            pattern = after_star;
            term = retried_term;
        }
    }
    return pattern.find_first_not_of('*') == Bytes::npos;
}

// Tries the three edits at the first difference. That is at most 81 linear passes, which mostly end at once.
template <unsigned kEdits>
bool is_within_edits(Bytes a, Bytes b) {
    if constexpr (kEdits == 0) {
        return equal_short(a, b);
    } else {
        while (!a.empty() || !b.empty()) {
            const Bytes first_a{a.data(), character_bytes(a)};
            const Bytes first_b{b.data(), character_bytes(b)};
            const Bytes rest_a = a.substr(first_a.size());
            const Bytes rest_b = b.substr(first_b.size());
            if (!equal_short(first_a, first_b)) {
                return is_within_edits<kEdits - 1>(rest_a, rest_b) || is_within_edits<kEdits - 1>(rest_a, b) ||
                       is_within_edits<kEdits - 1>(a, rest_b);
            }
            a = rest_a;
            b = rest_b;
        }
        return true;
    }
}

bool matches_fuzzy(Bytes word, Bytes term, unsigned distance) {
    switch (distance) {
        case 0: return word == term;
        case 1: return is_within_edits<1>(word, term);
        case 2: return is_within_edits<2>(word, term);
        case 3: return is_within_edits<3>(word, term);
        default: return is_within_edits<kMaxSpellingDistance>(word, term);
    }
}

}  // namespace

bool Pattern::matches(Bytes term) const {
    switch (kind) {
        case Kind::exact: return term == text;
        case Kind::prefix: return term.starts_with(text);
        case Kind::suffix: return term.ends_with(text);
        case Kind::infix: return contains_infix(term, text);
        case Kind::wildcard: return matches_wildcard(text, term);
        case Kind::fuzzy: return !term.empty() && matches_fuzzy(text, term, distance);
    }
    return false;
}

Bytes Pattern::fixed_prefix() const {
    if (kind == Kind::exact || kind == Kind::prefix) return text;
    if (kind == Kind::wildcard) return Bytes{text}.substr(0, text.find_first_of("*?\\"));
    return {};
}

}  // namespace keel::search
