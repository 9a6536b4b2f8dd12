// SPDX-License-Identifier: BSD-3-Clause
//
// A voter's side of lease reads (`consistency-lease-reads`). With an acknowledgement it promises to cast no vote for kLeaseUs.
// The primary counts from the moment at which it wrote the acknowledged byte, which is earlier, and only for kUsableLeaseUs.
// So the promise outlasts the lease unless the two clocks differ in rate by more than 10 %.
//
// Invariant: a repeated acknowledgement of one offset extends neither the lease nor the promise. A primary that has failed
// therefore delays the election by at most kLeaseUs from its last write.
#pragma once

#include <cstdint>
#include <utility>

#include "replication/voters.h"

namespace keel::repl {

inline constexpr std::int64_t kLeaseUs = 1'000'000;
inline constexpr std::int64_t kUsableLeaseUs = kLeaseUs * 9 / 10;

class LeasePromise {
  public:
    void renew(const LogEnd& acknowledged, std::int64_t now_us) {
        if (std::exchange(acknowledged_, acknowledged) != acknowledged) until_us_ = now_us + kLeaseUs;
    }
    // The previous process may have made a promise just before it ended.
    void assume(std::int64_t now_us) { until_us_ = now_us + kLeaseUs; }
    [[nodiscard]] bool is_binding(std::int64_t now_us) const { return now_us < until_us_; }

  private:
    LogEnd acknowledged_;
    std::int64_t until_us_ = 0;
};

}  // namespace keel::repl
