// SPDX-License-Identifier: BSD-3-Clause
//
// NAMESPACE: lists, adds, changes and removes namespaces, and lists their feeds. A change is a CONFIG SET of `namespace`.
#pragma once

#include "datatypes/command/context.h"

namespace keel {

struct Server;

class NamespaceCommands {
  public:
    explicit NamespaceCommands(Server& server) : server_(server) {}
    static std::span<const CommandSpec> rows();

    Status list(Context& cx);
    Status add(Context& cx);
    Status set(Context& cx);
    Status remove(Context& cx);
    Status feeds(Context& cx);

  private:
    Status change(Context& cx, Bytes value);

    Server& server_;
};

}  // namespace keel
