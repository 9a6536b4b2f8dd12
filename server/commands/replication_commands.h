// SPDX-License-Identifier: BSD-3-Clause
//
// REPLICAOF, ROLE, WAIT, WAITAOF, and what a replica says to its primary: REPLCONF, PSYNC, SYNC. How replication works:
// server/replication.
#pragma once

#include <cstdint>
#include <optional>

#include "datatypes/command/context.h"

namespace keel {

struct Server;
namespace repl {
struct Position;
}

class ReplicationCommands {
  public:
    explicit ReplicationCommands(Server& server) : server_(server) {}
    static std::span<const CommandSpec> rows();

    Status replicaof(Context& cx);
    Status role(Context& cx);
    Status replconf(Context& cx);
    Status psync(Context& cx);
    Status sync(Context& cx);
    Status failover(Context& cx);
    Status wait(Context& cx);
    Status waitaof(Context& cx);

  private:
    void lead();
    Status take_over(Context& cx, const repl::Position& position);
    Status await(Context& cx, std::int64_t replicas, std::int64_t timeout_ms, std::optional<bool> here);

    Server& server_;
};

}  // namespace keel
