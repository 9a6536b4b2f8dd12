// SPDX-License-Identifier: BSD-3-Clause
//
// Whether a server can share the keys with some prefixes. Nothing but recorded commands may change them afterwards.
#pragma once

#include "datatypes/keyspace/shared_keys.h"
#include "server/sites/dependencies.h"

namespace keel::sites {

// Of the settings. For SITE CREATE and SITE JOIN.
[[nodiscard]] Status check_shareable(const Dependencies& deps, const SharedKeys& shared);
// Of the keys that exist. O(keys of database 0)
[[nodiscard]] Status check_existing_keys(const Keyspace& keyspace, const SharedKeys& shared);

}  // namespace keel::sites
