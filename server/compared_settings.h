// SPDX-License-Identifier: BSD-3-Clause
//
// The list of the settings that nodes compare (server/core/settings_comparison.h).
#pragma once

namespace keel {

class Config;
class SettingsComparison;
namespace acl {
class Users;
}

// `comparison` keeps references to the other arguments.
void register_compared_settings(SettingsComparison& comparison, const Config& config, const acl::Users& users);

}  // namespace keel
