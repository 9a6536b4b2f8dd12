// SPDX-License-Identifier: BSD-3-Clause
//
// What the metrics port may show to an ACL user: what the equivalent command would, and only keys that the user may read.
#pragma once

#include "protocol/base/bytes.h"

namespace keel {

struct Server;
namespace acl {
class User;
}

// `command` is written as in an ACL rule, such as "slowlog|get", and has no keys. False if rename-command has disabled it.
[[nodiscard]] bool may_run(const Server& server, const acl::User& user, Bytes command, int db = 0);

// If `is_truncated`, `key` is only the start of the name, so the user must be permitted to read all keys.
[[nodiscard]] bool may_see_key(const acl::User& user, int db, Bytes key, bool is_truncated = false);
// In all databases.
[[nodiscard]] bool may_see_all_keys(const acl::User& user);

}  // namespace keel
