// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/string/lcs.h"

#include <algorithm>
#include <array>
#include <bit>

namespace keel::string {

namespace {

constexpr std::size_t kStripColumns = 64;

// Computes the table in strips of 64 columns, and returns the length. For each strip and row, it calls visit(steps)
// with a bit for each column in which the length is greater than to the left.
template <typename F>
std::uint32_t fill_strips(Bytes a, Bytes b, F&& visit) {
    std::vector<std::uint8_t> carries(a.size());  // of each row, from the previous strip
    std::array<std::uint64_t, 256> columns_of{};  // where each byte occurs in the strip
    std::uint32_t length = 0;
    for (std::size_t first = 0; first < b.size(); first += kStripColumns) {
        const Bytes strip = b.substr(first, kStripColumns);
        for (std::size_t j = 0; j < strip.size(); ++j)
            columns_of[static_cast<std::uint8_t>(strip[j])] |= std::uint64_t{1} << j;
        std::uint64_t flat = ~std::uint64_t{0};  // the complement of `steps`
        for (std::size_t i = 0; i < a.size(); ++i) {
            const std::uint64_t matches = flat & columns_of[static_cast<std::uint8_t>(a[i])];
            const std::uint64_t partial = flat + matches;
            const std::uint64_t sum = partial + carries[i];
            carries[i] = static_cast<std::uint8_t>(int{partial < flat} | int{sum < partial});
            flat = sum | (flat - matches);
            visit(~flat);
        }
        length += static_cast<std::uint32_t>(std::popcount(~flat));
        for (const char byte : strip) columns_of[static_cast<std::uint8_t>(byte)] = 0;
    }
    return length;
}

}  // namespace

std::size_t lcs_scratch_bytes(Bytes a, Bytes b, bool with_ranges) {
    const std::size_t strips = with_ranges ? (b.size() + kStripColumns - 1) / kStripColumns : 0;
    return a.size() * (1 + strips * sizeof(std::uint64_t));
}

std::uint32_t lcs_length(Bytes a, Bytes b) {
    return fill_strips(a, b, [](std::uint64_t) {});
}

std::vector<SharedRange> lcs_ranges(Bytes a, Bytes b) {
    std::vector<std::uint64_t> steps((b.size() + kStripColumns - 1) / kStripColumns * a.size());
    fill_strips(a, b, [next = steps.begin()](std::uint64_t row) mutable { *next++ = row; });
    // Where the bytes differ, a length that is greater than the one to the left comes from above.
    const auto leads_up = [&](std::size_t row, std::size_t column) {
        return (steps[column / kStripColumns * a.size() + row] >> (column % kStripColumns) & 1) != 0;
    };

    std::vector<SharedRange> out;
    bool open = false;  // the last range may still grow at its front
    auto i = static_cast<std::uint32_t>(a.size());
    auto j = static_cast<std::uint32_t>(b.size());
    while (i > 0 && j > 0) {
        if (a[i - 1] == b[j - 1]) {
            --i, --j;
            if (open)
                out.back().a_first = i, out.back().b_first = j;
            else
                out.push_back({i, i, j, j});
            open = true;
        } else {
            --(leads_up(i - 1, j - 1) ? i : j);
            open = false;
        }
    }
    return out;
}

}  // namespace keel::string
