// SPDX-License-Identifier: BSD-3-Clause
//
// What cluster mode requires of the other settings (server/setting_checks.h).
#pragma once

#include "conf/settings_view.h"
#include "protocol/base/result.h"

namespace keel {

[[nodiscard]] Status check_cluster_settings(const SettingsView& settings);
// The port on which the cluster bus listens after a start with these settings. It can be above 65535.
[[nodiscard]] int cluster_bus_port(const SettingsView& settings);

}  // namespace keel
