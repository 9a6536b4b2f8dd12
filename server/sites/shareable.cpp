// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/shareable.h"

#include <fmt/core.h>

#include "conf/settings/stores.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/words.h"

namespace keel::sites {

Status check_shareable(const Dependencies& deps, const SharedKeys& shared) {
    for (const auto& store : deps.settings.stores.all) {
        const auto overlaps = [&store](const std::string& prefix) {
            return prefix.starts_with(store.prefix) || store.prefix.starts_with(prefix);
        };
        if (store.db == 0 && std::ranges::any_of(shared.prefixes, overlaps))
            return Error{fmt::format("the keys of backing store '{}' cannot be shared between sites", store.name)};
    }
    return {};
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
