// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/bytes.h"

#include <catch2/catch.hpp>

#include <cstddef>
#include <vector>

using namespace keel;

TEST_CASE("bytes: equal_short notices a difference at any position") {
    for (std::size_t size = 0; size <= 70; ++size) {
        const std::vector<char> original(size, 'a');  // exact allocations, for ASan
        std::vector<char> changed = original;
        const Bytes a{original.data(), size};
        const Bytes b{changed.data(), size};
        REQUIRE(equal_short(a, b));
        for (std::size_t at = 0; at < size; ++at) {
            CAPTURE(size, at);
            changed[at] = 'b';
            REQUIRE_FALSE(equal_short(a, b));
            changed[at] = 'a';
            REQUIRE_FALSE(equal_short(a, b.substr(0, at)));
        }
    }
}
