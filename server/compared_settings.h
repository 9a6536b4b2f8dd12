// SPDX-License-Identifier: BSD-3-Clause
//
// The list of the settings that nodes compare (server/core/settings_comparison.h).
#pragma once

namespace keel {

class Config;
class SettingsComparison;
struct SiteSettings;
namespace acl {
class Users;
}

// `comparison` keeps references to the other arguments.
void register_compared_settings(SettingsComparison& comparison, const Config& config, const acl::Users& users);
// These are compared only while `is_in_group`, which a replica takes from its data.
void register_compared_site_settings(SettingsComparison& comparison, const SiteSettings& settings,
                                     const bool& is_in_group);

}  // namespace keel
