// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/set/integer_algebra.h"

#include <algorithm>
#include <span>
#include <utility>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace keel::set {

namespace {

// Each filter moves the values that it keeps to the front, and returns their number. A value is always written and
// then counted or not, because a branch on the outcome would be unpredictable.

template <typename T>
std::size_t filter_by_search(std::span<std::int64_t> values, IntsetValues<T> other, bool keep_present) {
    std::size_t kept = 0;
    for (const std::int64_t value : values) {
        values[kept] = value;
        kept += static_cast<std::size_t>(other.has(value) == keep_present);
    }
    return kept;
}

template <typename T>
std::size_t filter_by_merge(std::span<std::int64_t> values, IntsetValues<T> other, bool keep_present) {
    std::size_t kept = 0;
    std::size_t i = 0;
    for (std::size_t k = 0; i < values.size() && k < other.count;) {
        const std::int64_t ours = values[i];
        const std::int64_t theirs = other[k];
        values[kept] = ours;
        kept += static_cast<std::size_t>(keep_present ? ours == theirs : ours < theirs);
        i += static_cast<std::size_t>(ours <= theirs);
        k += static_cast<std::size_t>(theirs <= ours);
    }
    while (!keep_present && i < values.size()) values[kept++] = values[i++];
    return kept;
}

#if defined(__x86_64__)
constexpr std::size_t kBlockBytes = 2 * sizeof(__m256i);

template <typename T>
[[gnu::target("avx2")]] __m256i equal_lanes(const char* at, T value) {
    const __m256i lanes = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(at));
    if constexpr (sizeof(T) == 2)
        return _mm256_cmpeq_epi16(lanes, _mm256_set1_epi16(value));
    else if constexpr (sizeof(T) == 4)
        return _mm256_cmpeq_epi32(lanes, _mm256_set1_epi32(value));
    else
        return _mm256_cmpeq_epi64(lanes, _mm256_set1_epi64x(value));
}

// Compares each value with the one block of `other` that can hold it. `other` has at least kBlockBytes; its last block
// overlaps the one before.
template <typename T>
[[gnu::target("avx2")]] std::size_t filter_by_blocks(std::span<std::int64_t> values, IntsetValues<T> other,
                                                     bool keep_present) {
    constexpr std::size_t kLanes = kBlockBytes / sizeof(T);
    const std::size_t last_block = other.count - kLanes;
    std::size_t block = 0;
    std::size_t kept = 0;
    for (const std::int64_t value : values) {
        while (block < last_block && other[block + kLanes - 1] < value) block = std::min(block + kLanes, last_block);
        const char* const at = other.data + block * sizeof(T);
        const auto narrow = static_cast<T>(value);
        const __m256i equal = _mm256_or_si256(equal_lanes(at, narrow), equal_lanes(at + sizeof(__m256i), narrow));
        const bool present = narrow == value && _mm256_movemask_epi8(equal) != 0;
        values[kept] = value;
        kept += static_cast<std::size_t>(present == keep_present);
    }
    return kept;
}
#endif

template <typename T>
std::size_t filter_values(std::span<std::int64_t> values, IntsetValues<T> other, bool keep_present,
                          [[maybe_unused]] Instructions use) {
    constexpr std::size_t kSearchAboveRatio = 32;
    if (other.count > kSearchAboveRatio * values.size()) return filter_by_search(values, other, keep_present);
#if defined(__x86_64__)
    if (use == Instructions::avx2 && other.count * sizeof(T) >= kBlockBytes)
        return filter_by_blocks(values, other, keep_present);
#endif
    return filter_by_merge(values, other, keep_present);
}

// `out` has space for both inputs. Returns the size of the union.
template <typename T>
std::size_t merge_values(std::span<const std::int64_t> values, IntsetValues<T> other, std::int64_t* out) {
    std::size_t size = 0;
    std::size_t i = 0;
    std::size_t k = 0;
    while (i < values.size() && k < other.count) {
        const std::int64_t ours = values[i];
        const std::int64_t theirs = other[k];
        out[size++] = std::min(ours, theirs);
        i += static_cast<std::size_t>(ours <= theirs);
        k += static_cast<std::size_t>(theirs <= ours);
    }
    while (i < values.size()) out[size++] = values[i++];
    while (k < other.count) out[size++] = other[k++];
    return size;
}

}  // namespace

Instructions best_instructions() noexcept {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2") != 0) return Instructions::avx2;
#endif
    return Instructions::portable;
}

Integers integers_of(const IntsetView& set) {
    Integers all(set.count());
    set.with_values([out = all.data()](auto values) {
        for (std::size_t i = 0; i < values.count; ++i) out[i] = values[i];
    });
    return all;
}

void filter_integers(Integers& values, const IntsetView& other, Keep keep, Instructions use) {
    const std::span<std::int64_t> all{values.data(), values.size()};
    const auto filter = [&](auto theirs) { return filter_values(all, theirs, keep == Keep::present, use); };
    values.resize(other.with_values(filter));
}

void merge_integers(Integers& values, const IntsetView& other) {
    Integers merged(values.size() + other.count());
    merged.resize(other.with_values([&](auto theirs) { return merge_values(values, theirs, merged.data()); }));
    values = std::move(merged);
}

}  // namespace keel::set
