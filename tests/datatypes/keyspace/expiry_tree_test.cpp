// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/expiry_tree.h"

#include <catch2/catch.hpp>
#include <set>

#include "protocol/base/random.h"

namespace keel {
namespace {

TEST_CASE("expiry tree: agrees with a linear search and visits only the databases that changed") {
    const unsigned databases = GENERATE(1U, 2U, 3U, 16U, 101U);
    INFO("databases and seed: " << databases);
    Random random{databases};
    ExpiryTree tree{static_cast<int>(databases)};
    std::vector<std::optional<UnixMs>> times(databases);
    for (int round = 0; round < 1000; ++round) {
        std::set<int> changed;
        for (auto changes = random.below(4); changes > 0; --changes) {
            const auto index = random.below(databases);
            times[index] = static_cast<UnixMs>(random.below(500));
            if (random.below(2) == 0) times[index].reset();
            tree.invalidate(static_cast<int>(index));
            changed.insert(static_cast<int>(index));
        }
        const ExpiryTree::Earliest found = tree.find_earliest([&](int index) {
            REQUIRE(changed.erase(index) == 1);
            return times[static_cast<std::size_t>(index)];
        });
        std::optional<UnixMs> expected;
        for (const auto& time : times) {
            if (time && (!expected || time < expected)) expected = time;
        }
        REQUIRE(found.time == expected);
        REQUIRE(times[static_cast<std::size_t>(found.database)] == expected);
    }
}

}  // namespace
}  // namespace keel
