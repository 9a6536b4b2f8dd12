// SPDX-License-Identifier: BSD-3-Clause
//
// CLUSTERSCAN, as in Valkey 9.1: iterates over the keys of the whole cluster, in the order of their slots.
//
//     cursor = fingerprint-{tag}-position
//
// The hash tag names the slot, so clients and SlotRouter route the cursor like a key. The position is within that slot's
// table, and is valid only in the process with that fingerprint; any other starts the slot again.
//
// Invariant: a key that exists throughout the iteration is returned at least once, across failovers and migrations. So a slot
// whose keys are split between two nodes is not scanned.
#pragma once

#include <span>
#include <string>

#include "datatypes/command/context.h"

namespace keel {

struct ClusterDependencies;

class ClusterScan {
  public:
    explicit ClusterScan(const ClusterDependencies& deps) : deps_(deps) {}
    static std::span<const CommandSpec> rows();

    Status scan(Context& cx);

  private:
    const ClusterDependencies& deps_;
    std::string fingerprint_;  // random; chosen at the first call
};

}  // namespace keel
