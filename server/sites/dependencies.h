// SPDX-License-Identifier: BSD-3-Clause
//
// What active-active uses of the rest of the server.
#pragma once

#include <functional>

#include "protocol/base/result.h"
#include "server/core/core_services.h"

namespace keel {

struct Call;
struct Context;
class AppendLog;
class ForklessSource;
class MemoryLimit;
class Migrations;
class Replicator;
class SnapshotSource;

namespace sites {

struct Dependencies : CoreServices {
    AppendLog& append_log;
    Replicator& replicator;
    const Migrations& migrations;
    SnapshotSource& source;
    MemoryLimit& memory_limit;
    ForklessSource& forkless;
    const Context& context;                                    // of the dispatcher, to be copied
    std::function<Status(Context&, const Call&)> run_handler;  // with its cold values loaded
    std::function<void()> on_prefixes_changed;
};

}  // namespace sites
}  // namespace keel
