// SPDX-License-Identifier: BSD-3-Clause
//
// What persistence uses of the rest of the server.
#pragma once

#include "server/core/core_services.h"

namespace keel {

class AppendLog;
struct DebugSwitches;
class SnapshotSource;
class ReplicationHooks;
class RequestTracer;
class Snapshots;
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
struct ReplayDependencies : CoreServices {
    acl::Users& users;
    cluster::MigrationLedger& ledger;
    bool has_renames;
};

// For snapshots, the AOF, the command stream and MIGRATE.
struct StorageDependencies : CoreServices {
    RequestTracer& tracer;
    const DebugSwitches& debug;
    script::Scripting& scripting;
    SnapshotSource& source;
    const ReplayDependencies& replay;
    Snapshots& snapshots;
    AppendLog& append_log;
    ReplicationHooks& replication;
    bool has_renames;
};

}  // namespace keel
