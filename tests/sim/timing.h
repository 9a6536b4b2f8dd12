// SPDX-License-Identifier: BSD-3-Clause
//
// The timing settings of a simulated group. Every third seed keeps the defaults of the server and of Sentinel. The
// other seeds choose each setting independently.
#pragma once

#include <cstdint>
#include <string>

#include "conf/settings.h"
#include "protocol/base/random.h"
#include "sentinel/group.h"

namespace keel::sim {

void choose_timing(std::uint64_t seed, Random& random, Settings& server, sentinel::GroupSettings& sentinel);
[[nodiscard]] std::string describe_timing(const Settings& server, const sentinel::GroupSettings& sentinel);

}  // namespace keel::sim
