// SPDX-License-Identifier: BSD-3-Clause
//
// Pattern: the words or tags that one operand of a query stands for.
#pragma once

#include <cstdint>
#include <string>

#include "protocol/base/bytes.h"

namespace keel::search {

inline constexpr unsigned kMaxFuzzyDistance = 3;
inline constexpr unsigned kMaxSpellingDistance = 4;

// In a wildcard, `?` is one character, `*` any number of them, and a backslash escapes.
struct Pattern {
    enum class Kind : std::uint8_t { exact, prefix, suffix, infix, wildcard, fuzzy };

    Kind kind = Kind::exact;
    std::string text{};     // in the case of the index
    unsigned distance = 0;  // fuzzy: Levenshtein, in characters

    [[nodiscard]] bool matches(Bytes term) const;
    // All matches begin with it.
    [[nodiscard]] Bytes fixed_prefix() const;
};

}  // namespace keel::search
