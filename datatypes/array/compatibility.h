// SPDX-License-Identifier: BSD-3-Clause
//
// What keeps arrays away from the RDB formats and the replicas that have none.
#pragma once

#include <cstdint>

#include "conf/settings/snapshot.h"

namespace keel::array {

// Grows with each command that changes or restores an array. Only the main thread uses it.
inline std::uint64_t g_changes = 0;

[[nodiscard]] constexpr bool is_supported_by(Snapshot::CompatibleWith form) {
    return form == Snapshot::CompatibleWith::oldest || form == Snapshot::CompatibleWith::redis88;
}

}  // namespace keel::array
