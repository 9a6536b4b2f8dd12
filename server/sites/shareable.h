// SPDX-License-Identifier: BSD-3-Clause
//
// Whether a server can share the keys with some prefixes. Nothing but recorded commands may change them afterwards.
#pragma once

#include "datatypes/command/release.h"
#include "datatypes/keyspace/shared_keys.h"
#include "server/sites/dependencies.h"

namespace keel::repl {
struct Replica;
}

namespace keel::sites {

class Group;

// Whether a key of database 0 with this prefix can be a shared one.
[[nodiscard]] bool overlaps(const SharedKeys& shared, Bytes prefix);
// Whether the key is not shared yet, but has a proposed prefix.
[[nodiscard]] bool is_proposed(const SharedKeys& shared, int db, Bytes key);
// After records of the same group: tells the keyspace of added and proposed prefixes.
void follow_prefixes(const Dependencies& deps, const Group& group);

// Backing stores and feeds write keys without a command.
[[nodiscard]] Status check_key_owners(const SettingsView& settings, const SharedKeys& shared);
// The same and the commands in progress, for prefixes that are new on this server.
[[nodiscard]] Status check_shareable(const Dependencies& deps, const SharedKeys& shared);
// Of the keys that exist. O(keys of database 0)
[[nodiscard]] Status check_existing_keys(const Keyspace& keyspace, const SharedKeys& shared);

// Shared values return from the tier when they are used or loaded, and must then fit in `maxmemory`.
[[nodiscard]] Status check_cold_keys(const Dependencies& deps, const SharedKeys& shared);

// Such a replica would drop each transaction with SITE APPLY, but acknowledge it.
[[nodiscard]] bool lacks_sites(const repl::Replica& replica);
[[nodiscard]] Status check_replicas(const Dependencies& deps);
// Of this server, its voters and its replicas.
[[nodiscard]] Release oldest_release(const Dependencies& deps);
// For those that were connected when the server became a part of a site. Their next PSYNC gets the reason.
void close_foreign_replicas(const Dependencies& deps);

}  // namespace keel::sites
