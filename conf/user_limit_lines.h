// SPDX-License-Identifier: BSD-3-Clause
//
// The directive `user-limit`. In a file, each line sets the limits of one user. CONFIG SET keeps those of the users that it
// does not name. Its value is empty, which removes all limits, or a list of these, separated by ` ; `:
//
//     NAME OPTION VALUE [OPTION VALUE ...]    replaces the user's limits; CONFIG GET returns this form
//     NAME                                    removes them
#pragma once

#include <string>

#include "conf/parameter.h"
#include "conf/settings/clients.h"

namespace keel {

Parameter user_limit_lines(Traits traits, Bytes help);

// "weight 1 cpu 20"
[[nodiscard]] std::string user_limit_options(const UserLimit& limit);

}  // namespace keel
