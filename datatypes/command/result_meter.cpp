// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/result_meter.h"

#include "protocol/base/memory_use.h"

namespace keel {

bool ResultMeter::check(std::size_t bytes, std::size_t later_bytes) {
    constexpr std::int64_t kBytesBetweenChecks = std::int64_t{64} * 1024;
    constexpr std::uint64_t kMaxOverdrawnBytes = std::uint64_t{4} << 20;
    if (has_refused_) return false;
    if (pace_ == Pace::at_once) {
        has_refused_ = bytes + later_bytes > allocatable_bytes();
    } else {
        overdrawn_bytes_ = bytes > allocatable_bytes() ? overdrawn_bytes_ + bytes + kBytesBetweenChecks : 0;
        has_refused_ = overdrawn_bytes_ > kMaxOverdrawnBytes;
    }
    unchecked_bytes_ = has_refused_ ? 0 : kBytesBetweenChecks;
    return !has_refused_;
}

}  // namespace keel
