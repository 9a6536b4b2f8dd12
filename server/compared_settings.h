// SPDX-License-Identifier: BSD-3-Clause
//
// The list of the settings that nodes compare (server/core/settings_comparison.h).
#pragma once

namespace keel {

struct Server;

void register_compared_settings(Server& server);

}  // namespace keel
