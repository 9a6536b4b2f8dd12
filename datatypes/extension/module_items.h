// SPDX-License-Identifier: BSD-3-Clause
//
// Reads the parts of module data (module_format.h) without knowing their layout.
#pragma once

#include <absl/functional/function_ref.h>

#include "datatypes/extension/module_format.h"

namespace keel {

struct ModuleItem {
    ModulePart kind;
    std::uint64_t number = 0;  // an integer, or the bits of a float
    std::string text{};
};

// Up to and including the end mark. `module` is for errors.
Status read_module_items(Loader& in, Bytes module, absl::FunctionRef<void(ModuleItem&&)> visit);

}  // namespace keel
