// SPDX-License-Identifier: BSD-3-Clause
//
// What cluster mode uses of the rest of the server.
#pragma once

#include <memory>

#include "server/core/backed_slots.h"
#include "server/core/core_services.h"

namespace keel {

class AppendLog;
class Blocking;
class ClusterNode;
class ConfiguredSource;
class Evictor;
class MigrationQuorum;
class Migrations;
class PubSub;
class Replicator;
class SettingsComparison;
class SettingsExchange;
namespace cluster {
class MigrationLedger;
}
namespace script {
struct Scripting;
}

// `cluster` is null in the other modes.
struct ClusterDependencies : CoreServices {
    Blocking& blocking;
    PubSub& pubsub;
    script::Scripting& scripting;
    const Migrations& migrations;
    Replicator& replicator;
    const Evictor& evictor;
    ConfiguredSource& source;
    AppendLog& append_log;
    MigrationQuorum& quorum;
    cluster::MigrationLedger& ledger;
    SettingsComparison& settings_comparison;
    SettingsExchange& settings_exchange;
    const std::unique_ptr<ClusterNode>& cluster;
    BackedSlots* const& stores;  // null without backing stores
};

}  // namespace keel
