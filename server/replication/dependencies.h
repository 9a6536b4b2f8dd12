// SPDX-License-Identifier: BSD-3-Clause
//
// What replication uses of the rest of the server.
#pragma once

#include <string>

#include "server/core/core_services.h"

namespace keel {

class AppendLog;
class Blocking;
class Confirmations;
class SnapshotSource;
class KeyGate;
class MemoryLimit;
class Migrations;
struct ReplayDependencies;
class Replicator;
class SettingsExchange;
class Snapshots;
class Tracking;
class Verification;
class Watches;
namespace script {
struct Scripting;
}

struct ReplicationDependencies : CoreServices {
    Role& writable_role;  // only this directory changes the role
    KeyGate& key_gate;
    Blocking& blocking;
    Watches& watches;
    Tracking& tracking;
    script::Scripting& scripting;
    SnapshotSource& source;
    const ReplayDependencies& replay;
    Snapshots& snapshots;
    AppendLog& append_log;
    Migrations& migrations;
    Replicator& replicator;
    Confirmations& confirmations;
    Verification& verification;
    SettingsExchange& settings_exchange;
    const std::string& run_id;
    const MemoryLimit& memory_limit;
};

}  // namespace keel
