// SPDX-License-Identifier: BSD-3-Clause
//
// What the `namespace` lines require of the other settings, at startup and after each CONFIG SET.
#pragma once

#include "conf/settings_view.h"
#include "protocol/base/result.h"

namespace keel {

// `is_replica`: a replica that is no voter has the same lines as its primary, but provides no level.
[[nodiscard]] Status check_namespace_settings(const SettingsView& settings, bool is_replica);
// The part of that which depends on the backing stores.
[[nodiscard]] Status check_feed_keys(const SettingsView& settings);

}  // namespace keel
