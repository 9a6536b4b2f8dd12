// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/namespace_settings.h"

#include <fmt/core.h>

#include "conf/key_prefix.h"
#include "conf/settings/aof.h"
#include "conf/settings/cluster.h"
#include "conf/settings/namespaces.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/stores.h"

namespace keel {

namespace {

Status check_feed_keys(const SettingsView& settings) {
    for (const NamespaceSettings& space : settings.namespaces.all) {
        const std::string streams = space.slot_feed_prefix();
        for (const StoreSettings& store : settings.stores.all) {
            if (!space.has_feed() || store.db != space.db) continue;
            if (prefixes_overlap(streams, store.prefix))
                return Error{
                    fmt::format("The feed of namespace '{}' has a key of backing store '{}'", space.name, store.name)};
        }
    }
    return {};
}

}  // namespace

Status check_namespace_settings(const SettingsView& settings) {
    KEEL_TRY(check_feed_keys(settings));
    const int databases = settings.cluster_enabled ? settings.cluster.databases : settings.process.databases;
    for (const NamespaceSettings& space : settings.namespaces.all) {
        if (space.db >= databases) {
            return Error{fmt::format("Namespace '{}' names db {}, but `{}` is {}", space.name, space.db,
                                     settings.cluster_enabled ? "cluster-databases" : "databases", databases)};
        }
    }
    return {};
}

Status check_namespace_level(const SettingsView& settings, const NamespaceSettings& space) {
    if (space.level != ConsistencyLevel::eventual && settings.replication.consistency_voters == 0) {
        return Error{
            fmt::format("Namespace '{}' has consistency {}, which needs `consistency-voters`: 1 on a single "
                        "server, 3 or more in a group",
                        space.name, level_name(space.level))};
    }
    if (space.level == ConsistencyLevel::strong && !settings.aof.enabled)
        return Error{fmt::format("Namespace '{}' has consistency strong, which needs `appendonly yes`", space.name)};
    return {};
}

}  // namespace keel
