// SPDX-License-Identifier: BSD-3-Clause
//
// docs/reference/commands.md, made from the rows of all commands.
#pragma once

#include <string>

namespace keel {

std::string commands_page();

}  // namespace keel
