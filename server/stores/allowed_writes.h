// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that may change a key of a writable backing store: those that keep its type and set no TTL, since the TTL
// says whether the key is saved. A new command is refused until it is listed here.
#pragma once

#include <optional>

#include "server/session/call.h"
#include "server/stores/access_rule.h"

namespace keel::stores {

// Nothing if the call is not allowed.
[[nodiscard]] std::optional<Access> write_access_of(const Call& call, bool holds_hashes);

}  // namespace keel::stores
