// SPDX-License-Identifier: BSD-3-Clause
//
// CONSISTENCY: the level of a connection, and session tokens. As the prefix of another command it never gets here; see
// Dispatcher::execute_prefixed.
#pragma once

#include <span>

#include "datatypes/command/context.h"

namespace keel {

struct Server;

class ConsistencyCommands {
  public:
    explicit ConsistencyCommands(Server& server) : server_(server) {}
    static std::span<const CommandSpec> rows();

    Status consistency(Context& cx);

  private:
    Status set_level(Context& cx);

    Server& server_;
};

}  // namespace keel
