// SPDX-License-Identifier: BSD-3-Clause
//
// Which stream gets the events of a key, for the code that must prepare for them: snapshots, expiry, loading and the tier.
//
//     one server       changes            the key that `feed` names
//     cluster mode     changes{06S}       one for each slot (slot_tags.h)
//
// Not here: the events themselves (server/namespaces/feed_writer.h).
#pragma once

#include <string>

#include "conf/settings/namespaces.h"
#include "datatypes/keyspace/database.h"

namespace keel {

// The namespace of the key, if that has a feed; otherwise null. The feed's own streams belong to it too.
[[nodiscard]] const NamespaceSettings* namespace_with_feed(const Database& db, Bytes key);

// The results of these two may point into `scratch`.
[[nodiscard]] Key feed_of_key(const NamespaceSettings& space, Bytes key, std::string& scratch);
[[nodiscard]] Key feed_of_slot(const NamespaceSettings& space, unsigned slot, std::string& scratch);

[[nodiscard]] bool is_feed_key(const NamespaceSettings& space, Bytes key);

// Database::prepare_write() and prepare_expiry() for the feed of the key. True if it has none.
[[nodiscard]] bool prepare_feed_for_write(Database& db, Bytes key);
[[nodiscard]] bool prepare_feed_for_expiry(Database& db, Bytes key);

// Whether an event would probably carry this value, which should therefore stay in memory. O(1)
[[nodiscard]] bool is_feed_value(const Database& db, const Entry& entry);

}  // namespace keel
