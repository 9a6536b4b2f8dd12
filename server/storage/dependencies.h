// SPDX-License-Identifier: BSD-3-Clause
//
// What persistence uses of the rest of the server. All references are borrowed, and outlive their users.
#pragma once

#include "conf/settings_view.h"
#include "protocol/base/clock.h"

namespace keel {

class AppendLog;
class CommandStream;
class Config;
struct DebugSwitches;
class Dialer;
class Effects;
class Executor;
class SnapshotSource;
class HeldReplies;
class Keyspace;
class Loading;
class Pause;
class Poller;
class Registry;
class ReplicationHooks;
class RequestTracer;
struct Role;
class Sessions;
class Snapshots;
struct Stats;
class Waiters;
namespace acl {
class Users;
}
namespace cluster {
class MigrationLedger;
}
namespace script {
struct Scripting;
}

// For running the commands of an AOF or of a replication stream.
struct ReplayDependencies {
    const SettingsView& settings;
    const Clock& clock;
    Keyspace& keyspace;
    Effects& effects;
    Registry& registry;
    acl::Users& users;
    Executor& executor;
    CommandStream& stream;
    cluster::MigrationLedger& ledger;
    bool has_renames;
};

// For snapshots, the AOF, the command stream and MIGRATE.
struct StorageDependencies {
    Config& config;
    const SettingsView& settings;
    const Clock& clock;
    Stats& stats;
    Poller& poller;
    Dialer& dialer;
    Keyspace& keyspace;
    Effects& effects;
    Sessions& clients;
    HeldReplies& held_replies;
    Pause& pause;
    Executor& executor;
    Waiters& waiters;
    RequestTracer& tracer;
    const Role& role;
    Loading& loading;
    const DebugSwitches& debug;
    script::Scripting& scripting;
    SnapshotSource& source;
    const ReplayDependencies& replay;
    Snapshots& snapshots;
    CommandStream& stream;
    AppendLog& append_log;
    ReplicationHooks& replication;
    bool has_renames;
};

}  // namespace keel
