// SPDX-License-Identifier: BSD-3-Clause
//
// What replication uses of the rest of the server.
#pragma once

#include <string>

#include "conf/settings_view.h"
#include "protocol/base/clock.h"

namespace keel {

class AppendLog;
class AuditLog;
class Background;
class Blocking;
class CommandStream;
class Config;
class Confirmations;
class Dialer;
class Effects;
class Executor;
class SnapshotSource;
class HeldReplies;
class KeyGate;
class Keyspace;
class Loading;
class Migrations;
class Pause;
class Poller;
class Random;
struct ReplayDependencies;
class Replicator;
struct Role;
class Sessions;
class SettingsExchange;
class Snapshots;
struct Stats;
class Tracking;
class Verification;
class Waiters;
class Watches;
namespace script {
struct Scripting;
}

// All references are borrowed, and outlive their users.
struct ReplicationDependencies {
    Config& config;
    const SettingsView& settings;
    const Clock& clock;
    Random& random;
    Stats& stats;
    Background& background;
    Poller& poller;
    Dialer& dialer;
    Keyspace& keyspace;
    Effects& effects;
    Sessions& clients;
    HeldReplies& held_replies;
    Pause& pause;
    Executor& executor;
    Waiters& waiters;
    KeyGate& key_gate;
    Role& role;
    Loading& loading;
    Blocking& blocking;
    Watches& watches;
    Tracking& tracking;
    script::Scripting& scripting;
    SnapshotSource& source;
    const ReplayDependencies& replay;
    Snapshots& snapshots;
    CommandStream& stream;
    AppendLog& append_log;
    Migrations& migrations;
    Replicator& replicator;
    Confirmations& confirmations;
    Verification& verification;
    SettingsExchange& settings_exchange;
    const AuditLog& audit;
    const std::string& run_id;
};

}  // namespace keel
