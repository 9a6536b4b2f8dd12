// SPDX-License-Identifier: BSD-3-Clause
//
// Sorts in Steps: a quicksort whose partitioning can be interrupted. Its pivots are random, so no input makes it slow.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <utility>
#include <vector>

#include "datatypes/core/steps.h"
#include "datatypes/encodings/hash.h"
#include "protocol/base/random.h"

namespace keel {

// So many items are sorted in one step.
inline constexpr std::size_t kSortedAtOnce = 512;

namespace sorting {

// Positions from `from` up to, but without, `to`.
struct Range {
    std::size_t from;
    std::size_t to;

    [[nodiscard]] std::size_t size() const { return to - from; }
    [[nodiscard]] bool overlaps(Range other) const { return from < other.to && other.from < to; }
};

template <typename T, typename Less>
void sort_at_once(std::span<T> items, Range range, Range wanted, const Less& less) {
    T* const first = items.data() + std::max(range.from, wanted.from);
    T* const last = items.data() + std::min(range.to, wanted.to);
    if (range.from < wanted.from) std::nth_element(items.data() + range.from, first, items.data() + range.to, less);
    if (range.to > wanted.to) std::nth_element(first, last, items.data() + range.to, less);
    std::sort(first, last, less);
}

// Moves the items of `rest` that satisfy `is_low` to `boundary`, which advances. It has no branch that depends on them.
template <typename T, typename IsLow>
void partition_part(std::span<T> items, Range rest, std::size_t& boundary, const IsLow& is_low) {
    T* low_end = items.data() + boundary;
    for (T& item : items.subspan(rest.from, rest.size())) {
        const T moved = item;
        item = *low_end;
        *low_end = moved;
        low_end += is_low(moved) ? 1 : 0;
    }
    boundary = static_cast<std::size_t>(low_end - items.data());
}

template <typename T, typename IsLow>
Steps partition(std::span<T> items, Range range, std::size_t& boundary, IsLow is_low) {
    constexpr std::size_t kItemsPerStep = 2048;
    boundary = range.from;
    return for_parts(range.size(), kItemsPerStep, [=, &boundary](std::size_t from, std::size_t to) {
        partition_part(items, {range.from + from, range.from + to}, boundary, is_low);
    });
}

template <typename T, typename Less>
T choose_pivot(std::span<T> items, Range range, Random& random, const Less& less) {
    const auto draw = [&] { return items[range.from + random.below(range.size())]; };
    const T first = draw();
    const T second = draw();
    const auto [low, high] = std::minmax(first, second, less);
    return std::clamp(draw(), low, high, less);
}

template <typename T, typename Less>
Steps quicksort(std::span<T> items, Range wanted, Less less) {
    Random random{hash_bytes("pivots")};  // depends on the process' secret
    for (std::vector<Range> pending(1, Range{0, items.size()}); !pending.empty();) {
        const Range range = pending.back();
        pending.pop_back();
        if (!range.overlaps(wanted)) continue;
        if (range.size() <= kSortedAtOnce) {
            sort_at_once(items, range, wanted, less);
        } else {
            const T pivot = choose_pivot(items, range, random, less);
            std::size_t low_end = 0;
            KEEL_AWAIT(partition(items, range, low_end, [&](const T& item) { return less(item, pivot); }));
            std::size_t high = low_end;
            if (low_end == range.from) {  // the pivot is the minimum: its equals are in their final place
                KEEL_AWAIT(partition(items, range, high, [&](const T& item) { return !less(pivot, item); }));
            }
            pending.push_back({high, range.to});
            if (low_end != range.from) pending.push_back({range.from, low_end});
        }
        co_await kEndOfStep;
    }
}

}  // namespace sorting

// Gives `count` positions from `first` on the items that a complete sort would put there. O(n + count * log(count)).
template <typename T, typename Less>
Steps sort_in_steps(std::span<T> items, std::size_t first, std::size_t count, Less less) {
    if (count == 0) return {};
    if (items.size() > kSortedAtOnce) return sorting::quicksort(items, {first, first + count}, less);
    sorting::sort_at_once(items, {0, items.size()}, {first, first + count}, less);
    return {};
}

}  // namespace keel
