// SPDX-License-Identifier: BSD-3-Clause
//
// Which keys a report may name or count for a user: those that the user may read.
#pragma once

#include <functional>

#include "protocol/base/bytes.h"

namespace keel::acl {

class User;

// If `is_truncated`, `key` is only the start of the name, so the user must be permitted to read all keys.
[[nodiscard]] bool may_see_key(const User& user, int db, Bytes key, bool is_truncated = false);
// In all databases.
[[nodiscard]] bool may_see_all_keys(const User& user);
// Empty if the user may see all keys. It borrows `user`.
[[nodiscard]] std::function<bool(Bytes key)> visible_key_filter(const User& user, int db);

}  // namespace keel::acl
