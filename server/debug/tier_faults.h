// SPDX-License-Identifier: BSD-3-Clause
//
// DEBUG TIER-FAULT: makes the file of the disk tier slow, full or failing.
#pragma once

#include "datatypes/command/args.h"

namespace keel {

class Tier;

Status inject_tier_fault(Tier* tier, Args& args);

}  // namespace keel
