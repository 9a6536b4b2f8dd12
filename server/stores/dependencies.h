// SPDX-License-Identifier: BSD-3-Clause
//
// What the backing stores use of the server.
#pragma once

#include <functional>

#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/core/core_services.h"
#include "server/core/loading.h"
#include "server/core/role.h"
#include "server/core/waiters.h"
#include "server/session/pause.h"

namespace keel {
class AppendLog;
class MigrationQuorum;
class Replicator;
namespace cluster {
class ThisNode;
}
namespace otlp {
class Exporter;
}
}  // namespace keel

namespace keel::stores {

struct Dependencies : CoreServices {
    AppendLog& append_log;
    Replicator& replicator;
    MigrationQuorum& quorum;
    otlp::Exporter& exporter;
    const std::string& primary_profile;  // the settings of this replica's primary; empty if they are unknown
    cluster::ThisNode* cluster;          // null in the other modes
    // Fails if a loaded row cannot be cached now, as when no memory can be freed or the AOF cannot be written.
    std::function<Status()> admit_write;
};

}  // namespace keel::stores
