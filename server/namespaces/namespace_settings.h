// SPDX-License-Identifier: BSD-3-Clause
//
// What the `namespace` lines require of the other settings (server/setting_checks.h).
#pragma once

#include "conf/settings_view.h"
#include "protocol/base/result.h"

namespace keel {

struct NamespaceSettings;

[[nodiscard]] Status check_namespace_settings(const SettingsView& settings);
// Why this server could not provide the namespace's level as a primary. Such settings are valid: a replica that does not
// vote has the same lines as its primary, and the recovery of a lost majority switches voting off.
[[nodiscard]] Status check_namespace_level(const SettingsView& settings, const NamespaceSettings& space);

}  // namespace keel
