// SPDX-License-Identifier: BSD-3-Clause
//
// STORE: the connector protocol (docs/reference/connector-protocol.md), invalidation, and pending writes.
#pragma once

#include <memory>

#include "datatypes/command/context.h"

namespace keel {

class BackingStores;
namespace stores {
struct Store;
}

class StoreCommands {
  public:
    explicit StoreCommands(const std::unique_ptr<BackingStores>& stores) : stores_(stores) {}
    static std::span<const CommandSpec> rows();

    Status describe(Context& cx);
    Status next(Context& cx);
    Status done(Context& cx);
    Status invalidate(Context& cx);
    // In write_commands.cpp
    Status sync(Context& cx);
    Status failed(Context& cx);
    Status retry(Context& cx);
    Status discard(Context& cx);
    Status takeover(Context& cx);

  private:
    // Both read the name of the store, and check that the user may use its database.
    Result<stores::Store*> find(Context& cx) const;
    Result<stores::Store*> find_writable(Context& cx) const;
    static Result<std::span<const Bytes>> remaining_keys(Context& cx, const stores::Store& store);

    const std::unique_ptr<BackingStores>& stores_;  // null without a store
};

}  // namespace keel
