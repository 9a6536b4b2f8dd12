// SPDX-License-Identifier: BSD-3-Clause
//
// The server's side of KeyAccess: checks the keys that a handler reaches without declaring them, and reports a denial
// as admission does, to ACL LOG, the counters of INFO and the audit log.
#pragma once

#include "datatypes/command/key_access.h"
#include "datatypes/command/registry.h"

namespace keel {

struct Server;

class UndeclaredKeys final : public KeyAuthorizer {
  public:
    explicit UndeclaredKeys(Server& server) : server_(server) {}

    [[nodiscard]] std::unique_ptr<KeyPermissions> permissions_of(const Context& cx, int db) override;

  private:
    Server& server_;
    KeyList declared_keys_;  // reused for each request
};

}  // namespace keel
