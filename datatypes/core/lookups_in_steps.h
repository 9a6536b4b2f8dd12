// SPDX-License-Identifier: BSD-3-Clause
//
// Short steps for a set operation that looks each member up in many inputs. A step of an ordinary walk has hundreds of
// members, whatever each of them costs, so these are copied and then visited a few at a time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "datatypes/core/steps.h"

namespace keel {

// With up to so many lookups for each member, the steps of a walk are short enough.
inline constexpr std::size_t kFewLookups = 8;

// Calls visit(member), which makes up to `lookups` lookups, for each of the members. Leaves the vector empty.
template <typename Member, typename Visit>
Steps look_up_in_steps(std::vector<Member>& members, std::size_t lookups, Visit visit) {
    constexpr std::size_t kLookupsPerStep = 512;
    const std::size_t members_per_step = std::max<std::size_t>(kLookupsPerStep / lookups, 1);
    KEEL_AWAIT(for_parts(members.size(), members_per_step, [&](std::size_t from, std::size_t to) {
        for (std::size_t i = from; i < to; ++i) visit(members[i]);
    }));
    members.clear();
}

}  // namespace keel
