// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/throttle.h"

#include <catch2/catch.hpp>

namespace keel::cluster_tool {

TEST_CASE("throttle: high latency shrinks the batches and lengthens the pauses, until it is low again") {
    Throttle throttle{10};
    CHECK(throttle.pause_s() == 0);
    throttle.record_batch(11);
    CHECK(throttle.batch_bytes() == Throttle::kFirstBatchBytes / 2);
    CHECK(throttle.pause_s() == Throttle::kMinPauseSeconds);
    for (int i = 0; i < 20; ++i) throttle.record_batch(11);
    CHECK(throttle.batch_bytes() == Throttle::kMinBatchBytes);
    CHECK(throttle.pause_s() == Throttle::kMaxPauseSeconds);
    throttle.record_batch(9);
    CHECK(throttle.pause_s() == 0);
    for (int i = 0; i < 20; ++i) throttle.record_batch(9);
    CHECK(throttle.batch_bytes() == Throttle::kMaxBatchBytes);
}

TEST_CASE("throttle: one slow probe in twenty is not the 90th percentile") {
    std::vector<double> probes(20, 1);
    probes[3] = 500;
    CHECK(quantile(probes, 0.9) == 1);
    probes[7] = probes[11] = 400;
    CHECK(quantile(probes, 0.9) == 400);
}

}  // namespace keel::cluster_tool
