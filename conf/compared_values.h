// SPDX-License-Identifier: BSD-3-Clause
//
// The values that nodes compare (server/core/settings_comparison.h). A parameter definition names one of these functions
// instead of kLocal.
//
// Invariants:
//   1. No value contains a secret.
//   2. The text of a value never changes, because other releases compare it with their own.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conf/traits.h"
#include "protocol/base/result.h"

namespace keel::compared {

using Value = std::optional<profile::Setting>;

// The name under which the ACL users are compared (server/acl/compared_users.h). It is a directive, not a parameter.
inline constexpr Bytes kUsers = "user";

Value appendonly(const ComparedNode& node);
Value fsync_policy(const ComparedNode& node);
Value save_points(const ComparedNode& node);
// Only whether it is on, as the keys may differ.
Value encryption(const ComparedNode& node);
// Only which keys can be evicted, not in which order.
Value eviction_scope(const ComparedNode& node);
Value hash_shapes(const ComparedNode& node);
Value voter_count(const ComparedNode& node);
Value peer_list(const ComparedNode& node);
Value user_levels(const ComparedNode& node);
Value user_limits(const ComparedNode& node);
Value stores(const ComparedNode& node);
Value namespaces(const ComparedNode& node);

// These are compared only in a group of sites. None is essential: a new primary that lacks one keeps its changes in the
// journal until the setting is corrected.
Value site_name(const ComparedNode& node);
Value site_peers(const ComparedNode& node);
Value site_password(const ComparedNode& node);
Value site_conditions(const ComparedNode& node);
Value site_conditional_prefixes(const ComparedNode& node);

// The names in a value of `allow-mismatch`.
[[nodiscard]] std::vector<std::string> names_in(Bytes list);
// Fails if `allow-mismatch` names a setting that nodes do not compare.
Status check_allowed_names(const SettingsView& settings);

}  // namespace keel::compared
