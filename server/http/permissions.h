// SPDX-License-Identifier: BSD-3-Clause
//
// What the metrics port may show to an ACL user: what the equivalent command would.
#pragma once

#include "protocol/base/bytes.h"

namespace keel {

struct Server;
namespace acl {
class User;
}

// `command` is written as in an ACL rule, such as "slowlog|get", and has no keys. False if rename-command has disabled
// it.
[[nodiscard]] bool may_run(const Server& server, const acl::User& user, Bytes command, int db = 0);

}  // namespace keel
