// SPDX-License-Identifier: BSD-3-Clause
//
// The rules between settings. A rule for a single value belongs to its definition in conf/.
//
// Invariants:
//   1. A start, --check-config and CONFIG SET accept the same combinations. validate() sees only the settings, so its result
//      cannot depend on the role or the data.
//   2. A combination that only some roles cannot use is valid. It causes a warning, and the affected requests are refused.
//   3. CONFIG REWRITE is refused if the changed settings would leave a restart without something that the server has now.
#pragma once

#include <string>
#include <vector>

#include "conf/settings_view.h"
#include "protocol/base/result.h"

namespace keel {

struct Server;

[[nodiscard]] Status validate(const SettingsView& settings);

// What a running server can do without, but a start needs: an address, its keys, and its files in their places.
[[nodiscard]] Status check_restart(const Server& server);
// The part of that which a start checks first.
[[nodiscard]] Status check_addresses(const SettingsView& settings);

// The valid combinations that an operator should know of, as sentences for the log.
[[nodiscard]] std::vector<std::string> setting_warnings(const Server& server);

}  // namespace keel
