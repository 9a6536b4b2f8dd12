// SPDX-License-Identifier: BSD-3-Clause
//
// Generates docs/reference/commands.md from the command definitions.
#pragma once

#include <string>

namespace keel {

std::string commands_page();

}  // namespace keel
