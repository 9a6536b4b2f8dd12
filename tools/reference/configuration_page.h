// SPDX-License-Identifier: BSD-3-Clause
//
// Generates the tables of docs/reference/configuration.md from the parameter definitions.
#pragma once

#include <optional>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

// `page` with everything after its "Generated" comment replaced by current tables. Empty if it has no such comment.
std::optional<std::string> configuration_page(Bytes page);

}  // namespace keel
