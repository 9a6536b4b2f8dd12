// SPDX-License-Identifier: BSD-3-Clause
//
// ListpackBatch, compared with Listpack::append.
#include "datatypes/encodings/listpack_batch.h"

#include <catch2/catch.hpp>
#include <string>

#include "tests/support/seed.h"

using namespace keel;

TEST_CASE("listpack batch: writes the same bytes as single appends") {
    CAPTURE(test_seed());
    Random random{test_seed()};
    for (const std::uint64_t longest : {8U, 64U, 80U}) {
        Listpack expected;
        Listpack list;
        ListpackBatch batch{list};
        for (int i = 0; i < 3000; ++i) {
            // Around a power of two, where the integer encodings change.
            const auto magnitude = static_cast<std::int64_t>((1ULL << random.below(longest / 2)) + random.below(3)) - 1;
            const std::int64_t integer = random.below(2) == 0 ? magnitude : -magnitude;
            const std::uint64_t kind = random.below(3);
            const std::string text = kind == 0 ? std::to_string(integer) : std::string(random.below(longest), 'x');
            if (kind == 2) {
                expected.append(integer);
                batch.append(integer);
            } else {
                expected.append(text);
                batch.append(text);
            }
            if (random.below(200) == 0) batch.flush();
        }
        batch.flush();
        REQUIRE((list.bytes() == expected.bytes()));
    }
}

TEST_CASE("listpack batch: the count in the header saturates") {
    Listpack list;
    ListpackBatch batch{list};
    for (int i = 0; i < 70'000; ++i) batch.append(std::int64_t{1});
    batch.flush();
    CHECK(ListpackView::is_sound(list.bytes()));
    CHECK(list.count() == 70'000);
}
