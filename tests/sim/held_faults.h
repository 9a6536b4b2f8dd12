// SPDX-License-Identifier: BSD-3-Clause
//
// Faults that begin in a healthy group, and last until the group has shown that it serves clients (availability.h).
// They leave a majority of the voters and of the Sentinels healthy and connected.
#pragma once

#include <string_view>

namespace keel::sim {

class Group;

[[nodiscard]] bool is_held_fault(std::string_view name);
// Injects one fault into a group that has converged, and repairs it after the checks. Without a name, the seed selects
// the fault.
void run_held_fault(Group& group, std::string_view name);

}  // namespace keel::sim
