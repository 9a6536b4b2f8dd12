// SPDX-License-Identifier: BSD-3-Clause
//
// What active-active uses of the rest of the server.
#pragma once

#include <functional>

#include "protocol/base/result.h"
#include "server/replication/dependencies.h"

namespace keel {

struct Call;
struct Context;
class ForklessSource;
class LazyFree;
class MemoryLimit;

namespace sites {

struct Dependencies : ReplicationDependencies {
    LazyFree& lazy_free;
    MemoryLimit& memory_limit;
    ForklessSource& forkless;
    const Context& context;                                    // of the dispatcher, to be copied
    std::function<Status(Context&, const Call&)> run_handler;  // with its cold values loaded
    std::function<void()> on_prefixes_changed;
};

}  // namespace sites
}  // namespace keel
