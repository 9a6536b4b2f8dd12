// SPDX-License-Identifier: BSD-3-Clause
//
// The indexes, ranges and elements of an array.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <optional>

#include "protocol/base/block.h"
#include "protocol/base/number.h"

namespace keel::array {

using Index = std::uint64_t;
// One less than the type allows, so that every length fits.
inline constexpr Index kMaxIndex = std::numeric_limits<Index>::max() - 1;

// Includes both ends, and is read from `start` to `end`.
struct Range {
    Index start = 0;
    Index end = kMaxIndex;

    [[nodiscard]] bool is_descending() const { return start > end; }
    [[nodiscard]] Index low() const { return std::min(start, end); }
    [[nodiscard]] Index high() const { return std::max(start, end); }
    [[nodiscard]] std::uint64_t size() const { return high() - low() + 1; }
    [[nodiscard]] Range reversed() const { return {end, start}; }
};

using Digits = std::array<char, kIntegerChars>;

// A view of an element. The decimal form of a 64-bit integer is always held as that integer.
struct Element {
    Bytes text{};
    std::optional<std::int64_t> integer{};
    Block* block = nullptr;  // if set, it consists of `text`, and may be shared instead of copied

    [[nodiscard]] static Element of(Bytes text, Block* block = nullptr) {
        const std::optional<std::int64_t> integer = parse_integer(text);
        return integer ? Element{.integer = integer} : Element{.text = text, .block = block};
    }
    [[nodiscard]] Bytes as_text(Digits& digits) const {
        return integer ? Bytes{digits.data(), write_integer(digits.data(), *integer)} : text;
    }
};

}  // namespace keel::array
