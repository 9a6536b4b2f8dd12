// SPDX-License-Identifier: BSD-3-Clause
//
// VERIFY: compares the data of a primary with that of its replicas (server/replication/verification.h).
#pragma once

#include "datatypes/command/context.h"

namespace keel {

struct Server;

class VerifyCommands {
  public:
    explicit VerifyCommands(Server& server) : server_(server) {}
    static std::span<const CommandSpec> rows();

    Status start(Context& cx);
    Status status(Context& cx);
    Status cancel(Context& cx);

  private:
    Server& server_;
};

}  // namespace keel
