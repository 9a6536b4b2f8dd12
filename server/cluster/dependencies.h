// SPDX-License-Identifier: BSD-3-Clause
//
// What cluster mode uses of the rest of the server.
#pragma once

#include <memory>

#include "conf/settings_view.h"
#include "protocol/base/clock.h"
#include "server/core/backed_slots.h"

namespace keel {

class AppendLog;
class AuditLog;
class Blocking;
class ClusterNode;
class CommandStream;
class Config;
class ConfiguredSource;
class Dialer;
class Effects;
class Evictor;
class Executor;
class Keyspace;
class Loading;
class MigrationQuorum;
class Migrations;
class Pause;
class Poller;
class PubSub;
class Random;
class Registry;
class Replicator;
class Sessions;
class SettingsComparison;
class SettingsExchange;
class Waiters;
namespace cluster {
class MigrationLedger;
}
namespace script {
struct Scripting;
}

// All references are borrowed, and outlive their users. `cluster` is null in the other modes.
struct ClusterDependencies {
    Config& config;
    const SettingsView& settings;
    const Clock& clock;
    Random& random;
    Poller& poller;
    Dialer& dialer;
    Keyspace& keyspace;
    Effects& effects;
    Sessions& clients;
    Pause& pause;
    Executor& executor;
    Waiters& waiters;
    Loading& loading;
    Blocking& blocking;
    PubSub& pubsub;
    script::Scripting& scripting;
    CommandStream& stream;
    const Migrations& migrations;
    Replicator& replicator;
    const Evictor& evictor;
    const Registry& registry;
    ConfiguredSource& source;
    AppendLog& append_log;
    MigrationQuorum& quorum;
    cluster::MigrationLedger& ledger;
    SettingsComparison& settings_comparison;
    SettingsExchange& settings_exchange;
    const AuditLog& audit;
    const std::unique_ptr<ClusterNode>& cluster;
    BackedSlots* const& stores;  // null without backing stores
};

}  // namespace keel
