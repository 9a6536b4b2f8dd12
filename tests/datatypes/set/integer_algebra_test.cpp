// SPDX-License-Identifier: BSD-3-Clause
//
// Each variant of the intset operations, compared with the algorithms of the standard library.
#include "datatypes/set/integer_algebra.h"

#include <algorithm>
#include <array>
#include <catch2/catch.hpp>
#include <iterator>
#include <set>
#include <vector>

#include "tests/support/seed.h"

namespace {

using Ascending = std::vector<std::int64_t>;

// Values of all widths that agree in their low bits, which a comparison of truncated values would confuse.
Ascending random_ascending(keel::Random& random) {
    constexpr std::array<std::int64_t, 5> kBases = {0, 1 << 16, -(1 << 16), std::int64_t{1} << 32, INT64_MIN + 512};
    constexpr std::array<std::uint64_t, 4> kMaxSizes = {3, 12, 40, 400};
    const std::uint64_t bases = 1 + random.below(kBases.size());
    std::set<std::int64_t> values;
    for (std::uint64_t left = random.below(kMaxSizes[random.below(kMaxSizes.size())]); left > 0; --left)
        values.insert(kBases[random.below(bases)] + static_cast<std::int64_t>(random.below(300)) - 150);
    return {values.begin(), values.end()};
}

}  // namespace

TEST_CASE("integer algebra: every variant agrees with the standard algorithms") {
    namespace set = keel::set;
    INFO("seed " << keel::test_seed());
    keel::Random random{keel::test_seed()};
    for (int round = 0; round < 1000; ++round) {
        const Ascending a = random_ascending(random);
        const Ascending b = random_ascending(random);
        const set::Integers first = set::integers_of(keel::Intset::of(a));
        const keel::Intset other = keel::Intset::of(b);
        set::Integers common;
        set::Integers alone;
        set::Integers all;
        std::set_intersection(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(common));
        std::set_difference(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(alone));
        std::set_union(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(all));
        for (const set::Instructions use : {set::Instructions::portable, set::best_instructions()}) {
            set::Integers values = first;
            set::filter_integers(values, other, set::Keep::present, use);
            REQUIRE(values == common);
            values = first;
            set::filter_integers(values, other, set::Keep::absent, use);
            REQUIRE(values == alone);
        }
        set::Integers values = first;
        set::merge_integers(values, other);
        REQUIRE(values == all);
    }
}

TEST_CASE("intset: of() makes the same bytes as single inserts") {
    INFO("seed " << keel::test_seed());
    keel::Random random{keel::test_seed()};
    for (int round = 0; round < 100; ++round) {
        const Ascending values = random_ascending(random);
        keel::Intset inserted;
        for (const std::int64_t value : values) inserted.insert(value);
        REQUIRE(keel::Intset::of(values).bytes() == inserted.bytes());
    }
}
