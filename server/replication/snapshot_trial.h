// SPDX-License-Identifier: BSD-3-Clause
//
// Reads a received snapshot to its end and keeps nothing of it, before the data that this server has makes room for it. A
// forked child does that, so that clients are served meanwhile, with the decoders that will load it.
//
//     begin() ──> the child reads ──> poll(): good, or what is wrong
#pragma once

#include <optional>
#include <string>

#include "persistence/child_process.h"

namespace keel {

struct ReplicationDependencies;

class SnapshotTrial {
  public:
    explicit SnapshotTrial(const ReplicationDependencies& deps);

    // False: the system gives no process for it.
    bool begin(const std::string& path);
    // To be called now and then: how it ended, once.
    [[nodiscard]] std::optional<Status> poll();
    void stop();

  private:
    const ReplicationDependencies& deps_;
    ChildProcess child_;
};

}  // namespace keel
