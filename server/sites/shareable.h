// SPDX-License-Identifier: BSD-3-Clause
//
// Whether a server can share the keys with some prefixes. Nothing but recorded commands may change them afterwards.
#pragma once

#include "datatypes/keyspace/shared_keys.h"
#include "server/sites/dependencies.h"

namespace keel::sites {

// Whether a key of database 0 with this prefix can be a shared one.
[[nodiscard]] bool overlaps(const SharedKeys& shared, Bytes prefix);

// Backing stores and feeds write keys without a command.
[[nodiscard]] Status check_key_owners(const SettingsView& settings, const SharedKeys& shared);
// The same and the commands in progress, for prefixes that are new on this server.
[[nodiscard]] Status check_shareable(const Dependencies& deps, const SharedKeys& shared);
// Of the keys that exist. O(keys of database 0)
[[nodiscard]] Status check_existing_keys(const Keyspace& keyspace, const SharedKeys& shared);

}  // namespace keel::sites
