// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/shareable.h"

#include <fmt/core.h>

#include "conf/key_prefix.h"
#include "conf/settings/namespaces.h"
#include "conf/settings/stores.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/words.h"
#include "server/storage/migrations.h"

namespace keel::sites {

bool overlaps(const SharedKeys& shared, Bytes prefix) {
    return std::ranges::any_of(shared.prefixes, [prefix](Bytes own) { return prefixes_overlap(own, prefix); });
}

Status check_key_owners(const SettingsView& settings, const SharedKeys& shared) {
    constexpr Bytes kMarkers = "keel:";  // server/stores/delete_marker.h
    for (const StoreSettings& store : settings.stores.all) {
        if (store.db != 0) continue;
        if (overlaps(shared, store.prefix))
            return Error{fmt::format("the keys of backing store '{}' cannot be shared between sites", store.name)};
        if (store.is_writable() && overlaps(shared, kMarkers)) {
            return Error{
                fmt::format("backing store '{}' writes keys with the prefix '{}', which cannot be shared between sites",
                            store.name, kMarkers)};
        }
    }
    for (const NamespaceSettings& space : settings.namespaces.all) {
        if (space.has_feed() && shared.contains(space.db, space.feed_key)) {
            return Error{fmt::format(
                "the feed of namespace '{}' cannot be shared between sites. Give its key another prefix", space.name)};
        }
    }
    return {};
}

Status check_shareable(const Dependencies& deps, const SharedKeys& shared) {
    if (deps.migrations.has_locks()) return Error{"keys cannot become shared while MIGRATE runs"};
    return check_key_owners(deps.settings, shared);
}

Status check_existing_keys(const Keyspace& keyspace, const SharedKeys& shared) {
    const Entry* refused = nullptr;
    keyspace.db(0).each(KeyScope::stored, [&](const Entry& entry) {
        const Type type = entry.logical_type();
        const bool can_merge = type == Type::string || type == Type::set || type == Type::zset ||
                               (type == Type::hash && MemberDeadlineTraits::deadline(&entry) == kNoDeadline);
        if (!can_merge && shared.has_prefix(entry.key())) refused = &entry;
    });
    if (refused == nullptr) return {};
    return Error{
        fmt::format("key {} cannot be shared: only strings, sets, sorted sets and hashes without field TTLs can",
                    quoted(refused->key().substr(0, 128)))};
}

}  // namespace keel::sites
