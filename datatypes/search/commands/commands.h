// SPDX-License-Identifier: BSD-3-Clause
//
// What search registers with the server.
#pragma once

namespace keel {
class Registry;
}

namespace keel::search {

void add_commands(Registry& registry);

}  // namespace keel::search
