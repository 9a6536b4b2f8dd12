// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/feed_keys.h"

#include "datatypes/keyspace/database_namespaces.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/slot_tags.h"

namespace keel {

const NamespaceSettings* namespace_with_feed(const Database& db, Bytes key) {
    if (db.namespaces() == nullptr) return nullptr;
    const NamespaceSettings& space = db.namespaces()->of(key).settings();
    return space.has_feed() ? &space : nullptr;
}

Key feed_of_slot(const NamespaceSettings& space, unsigned slot, std::string& scratch) {
    scratch.assign(space.feed_key).append(1, '{').append(tag_of_slot(slot)).append(1, '}');
    return Key{Bytes{scratch}};
}

Key feed_of_key(const NamespaceSettings& space, Bytes key, std::string& scratch) {
    return keys_have_slots() ? feed_of_slot(space, slot_of(key), scratch) : Key{Bytes{space.feed_key}};
}

bool is_feed_key(const NamespaceSettings& space, Bytes key) {
    if (!key.starts_with(space.feed_key)) return false;
    const Bytes rest = key.substr(space.feed_key.size());
    if (!keys_have_slots()) return rest.empty();
    return rest.starts_with('{') && rest.ends_with('}') && rest.substr(1, rest.size() - 2) == tag_of_slot(slot_of(key));
}

bool prepare_feed_for_write(Database& db, Bytes key) {
    const NamespaceSettings* const space = namespace_with_feed(db, key);
    std::string scratch;
    return space == nullptr || db.prepare_write(feed_of_key(*space, key, scratch));
}

bool prepare_feed_for_expiry(Database& db, Bytes key) {
    const NamespaceSettings* const space = namespace_with_feed(db, key);
    if (space == nullptr) return true;
    std::string scratch;
    const Key feed = feed_of_key(*space, key, scratch);
    const Entry* const entry = db.table().find(feed.text, feed.hash);
    return entry == nullptr || entry->type() != Type::stream || db.prepare_expiry(feed, *entry);
}

bool is_feed_value(const Database& db, const Entry& entry) {
    const NamespaceSettings* const space = namespace_with_feed(db, entry.key());
    if (space == nullptr || space->feed_value_bytes == 0) return false;
    if (entry.is_string()) return entry.value().text.size() <= space->feed_value_bytes;
    // The limit is about the content, and a value takes more memory than that.
    constexpr std::uint64_t kOverhead = 2;
    const bool is_carried = entry.type() == Type::hash || entry.type() == Type::json;
    return is_carried && estimated_bytes(entry.value()) / kOverhead <= space->feed_value_bytes;
}

}  // namespace keel
