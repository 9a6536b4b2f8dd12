// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/watch_policy.h"

#include <catch2/catch.hpp>

#include "tests/support/seed.h"
#include "tests/tools/cluster_tool/plan_inputs.h"

namespace keel::cluster_tool {

TEST_CASE("watch policy: a lasting imbalance is corrected at the third sample, and a shorter one is not") {
    const PlanInput even = uniform_cluster(3, 3);
    PlanInput uneven = even;
    scale_load(uneven, uneven.nodes[0].slots, 3);
    WatchPolicy policy;
    CHECK(policy.observe(uneven).empty());
    CHECK(policy.observe(uneven).empty());
    SECTION("an even sample") { CHECK(policy.observe(even).empty()); }
    SECTION("a skipped sample") { policy.skip(); }
    CHECK(policy.observe(uneven).empty());
    CHECK(policy.observe(uneven).empty());
    CHECK_FALSE(policy.observe(uneven).empty());
}

TEST_CASE("watch policy: a peak that visits the nodes in turn moves nothing") {
    WatchPolicy policy;
    for (std::size_t sample = 0; sample < 30; ++sample) {
        PlanInput input = uniform_cluster(3, 3);
        scale_load(input, input.nodes[sample % 3].slots, 3);
        REQUIRE_FALSE(make_plan(input).moves.empty());
        CHECK(policy.observe(input).empty());
    }
}

TEST_CASE("watch policy: under noise beyond the tolerance, rebalancing dies out") {
    std::mt19937 random{test_seed()};
    PlanInput input = uniform_cluster(6, 6);
    scale_load(input, input.nodes[0].slots, 4);
    WatchPolicy policy;
    int uneven_samples = 0;
    int rebalancings = 0;
    for (int sample = 0; sample < 300; ++sample) {
        const PlanInput noisy = with_noise(input, 0.15, 0.5, random);
        uneven_samples += make_plan(noisy).moves.empty() ? 0 : 1;
        const std::vector<Move> moves = policy.observe(noisy);
        rebalancings += moves.empty() ? 0 : 1;
        carry_out(input, moves);
    }
    CHECK(uneven_samples > 100);  // each would have moved slots without the policy
    CHECK(rebalancings >= 1);
    CHECK(rebalancings <= 4);
    input.tolerance = 0.2;
    CHECK(make_plan(input).moves.empty());
}

TEST_CASE("watch policy: each rebalancing doubles the wait, and calm restores it") {
    const PlanInput even = uniform_cluster(3, 3);
    const PlanInput uneven = uniform_cluster(3, 2);
    WatchPolicy policy;
    std::vector<int> rebalanced_at;
    for (int sample = 1; sample <= 21; ++sample) {
        if (!policy.observe(uneven).empty()) rebalanced_at.push_back(sample);
    }
    CHECK(rebalanced_at == std::vector{3, 9, 21});
    for (int sample = 0; sample < 4 * (24 + 12 + 6); ++sample) CHECK(policy.observe(even).empty());
    CHECK(policy.required_samples() == WatchPolicy::kMinSamples);
}

}  // namespace keel::cluster_tool
