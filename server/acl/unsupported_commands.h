// SPDX-License-Identifier: BSD-3-Clause
//
// Commands of Redis, Valkey and their standard modules that keel does not implement.
//
// A rule that names one is accepted and kept in the user's description, so that an ACL file works on all of these
// servers. It grants and denies nothing. Other unknown names remain errors: a misspelled `-flushal` must be noticed.
#pragma once

#include "protocol/base/bytes.h"

namespace keel::acl {

// Ignores case. A subcommand is written as `container|name`.
[[nodiscard]] bool is_unsupported_command(Bytes name);

}  // namespace keel::acl
