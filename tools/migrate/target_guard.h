// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the scan method from deleting data that exists only on the target. There are two ways to get such data: clients
// write to the target before the switch, or the source loses its own in a restart or a failover.
//
// Both are detected against a baseline in the claim, so also if they happen while the tool is not running. The writes
// of clients are counted in INFO commandstats, which omits those before the target's last restart or failover.
//
// Invariant: only reads are sent to either side.
#pragma once

#include "tools/migrate/claim.h"

namespace keel::migrate {

[[nodiscard]] Result<Baseline> read_baseline(Deployment& source, Deployment& target);

// Fails if clients have written to the target since `before`.
[[nodiscard]] Status check_no_client_writes(Deployment& target, const Baseline& before);
// For a target that a switch may have released. Also fails if a restart or a failover may have hidden such writes.
[[nodiscard]] Status check_unused_since(Deployment& target, const Baseline& before);
// Fails like check_no_client_writes(), and if a primary of the source is new since `before`, and lacks most of the keys
// that the target has of it. Returns the baseline that it has checked.
[[nodiscard]] Result<Baseline> check_target_is_only_a_copy(Deployment& source, Deployment& target,
                                                           const Baseline& before);

}  // namespace keel::migrate
