// SPDX-License-Identifier: BSD-3-Clause
//
// Generates docs/reference/info.md from the catalog of metrics.
#pragma once

#include <string>

namespace keel {

std::string metrics_page();

}  // namespace keel
