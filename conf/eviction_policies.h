// SPDX-License-Identifier: BSD-3-Clause
//
// The names of the eviction policies, as `maxmemory-policy` defines them (parameters_data.cpp).
#pragma once

#include <optional>

#include "conf/settings/memory.h"
#include "protocol/base/bytes.h"

namespace keel {

[[nodiscard]] Bytes eviction_policy_name(EvictionPolicy policy);
[[nodiscard]] std::optional<EvictionPolicy> parse_eviction_policy(Bytes name);

}  // namespace keel
