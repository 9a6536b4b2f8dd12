// SPDX-License-Identifier: BSD-3-Clause
//
// The arguments of an administrative command, as the audit log shows them. This is stricter than without_secrets(),
// because a mistyped command can have a password in any position, and the log is kept for years. It does show the user
// names and permissions in ACL commands.
#pragma once

#include <vector>

#include "server/session/call.h"

namespace keel {

// Without the names of the command and subcommand. `was_accepted`: the command did not fail, so its syntax is valid.
[[nodiscard]] std::vector<Bytes> audit_arguments(const Call& call, bool was_accepted);

}  // namespace keel
