// SPDX-License-Identifier: BSD-3-Clause
//
// Runs a client's command as a coordinator. It is an interleaved command (datatypes/command/slicer.h) that sleeps during its
// rounds, so it is cancelled and charged to its client like any other.
#pragma once

#include "datatypes/command/fanout.h"

namespace keel {

class FanoutService;
struct FanoutDependencies;

Status run_client_query(FanoutService& service, const FanoutDependencies& deps, Context& cx, FanoutLimit limit,
                        Shards::Body body);

}  // namespace keel
