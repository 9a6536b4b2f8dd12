// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/outliers.h"

#include <catch2/catch.hpp>

namespace keel::cluster_tool {

TEST_CASE("outliers: a spike in one half is limited; a hot slot and a rarely used one keep their load") {
    const std::vector<double> means = mean_without_spikes({2, 2, 2, 2, 3000, 5000, 0}, {2, 2, 2, 0, 2, 4000, 0});
    CHECK(means == std::vector<double>{2, 2, 2, 1, 7, 4500, 0});
}

}  // namespace keel::cluster_tool
