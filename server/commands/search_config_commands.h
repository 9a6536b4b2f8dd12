// SPDX-License-Identifier: BSD-3-Clause
//
// FT.CONFIG: the search-* settings under their names in Redis Stack. It affects only this node.
//
// Invariant: it allows nothing that ACLs or rename-command forbid for CONFIG.
#pragma once

#include "datatypes/command/context.h"

namespace keel {

struct Server;

class SearchConfigCommands {
  public:
    explicit SearchConfigCommands(Server& server) : server_(server) {}
    static std::span<const CommandSpec> rows();

    Status get(Context& cx) { return describe(cx, false); }
    Status help(Context& cx);
    Status set(Context& cx);

  private:
    Status describe(Context& cx, bool with_help);

    Server& server_;
};

}  // namespace keel
