// SPDX-License-Identifier: BSD-3-Clause
//
// Connects a running script to replication, persistence, the cluster and the other clients.
#pragma once

#include "server/script/host.h"

namespace keel {

struct Server;

class ScriptHost final : public script::Host {
  public:
    explicit ScriptHost(Server& server) : server_(server) {}

    Status admit_write() override;
    void note_refusal(const Session& client, const Error& error) override;
    Status check_slot(Session& client, const Call& call, int& slot) override;
    void serve_while_busy() override;

  private:
    Server& server_;
};

}  // namespace keel
