// SPDX-License-Identifier: BSD-3-Clause
//
// Connects a running script to the command stream and the other clients.
#pragma once

#include "server/script/host.h"

namespace keel {

struct Server;

class ScriptHost final : public script::Host {
  public:
    explicit ScriptHost(Server& server) : server_(server) {}

    void set_propagation(Propagation propagation) override;
    void serve_while_busy() override;

  private:
    Server& server_;
};

}  // namespace keel
