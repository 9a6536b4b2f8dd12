// SPDX-License-Identifier: BSD-3-Clause
//
// One field of a schema: `identifier [AS name] type [option ...]`. Options may come in any order.
#pragma once

#include "datatypes/command/args.h"
#include "datatypes/search/parsing/definition.h"

namespace keel::search::syntax {

// Requires args.more().
Result<Field> read_field(Args& args, bool is_json);

}  // namespace keel::search::syntax
