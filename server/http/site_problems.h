// SPDX-License-Identifier: BSD-3-Clause
//
// The part of current_problems() that concerns active-active.
#pragma once

#include <vector>

#include "server/http/health.h"

namespace keel {

void add_site_problems(const Server& server, std::vector<Problem>& out);

}  // namespace keel
