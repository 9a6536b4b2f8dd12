// SPDX-License-Identifier: BSD-3-Clause
//
// MODULE. LIST reports the built-in modules, as INFO and HELLO do. Nothing can be loaded or unloaded.
#pragma once

#include <span>

#include "datatypes/command/spec.h"

namespace keel {

class Reply;

void write_module_list(Reply& reply);

extern const std::span<const CommandSpec> kModuleCommands;

}  // namespace keel
