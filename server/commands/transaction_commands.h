// SPDX-License-Identifier: BSD-3-Clause
//
// MULTI, EXEC, DISCARD, WATCH, UNWATCH. How commands come to be queued: server/dispatch.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "datatypes/command/context.h"
#include "server/session/transaction.h"

namespace keel {

class Session;
struct Server;

class TransactionCommands {
  public:
    explicit TransactionCommands(Server& server) : server_(server) {}
    static std::span<const CommandSpec> rows();

    Status multi(Context& cx);
    Status exec(Context& cx);
    Status discard(Context& cx);
    Status watch(Context& cx);
    Status unwatch(Context& cx);

  private:
    std::unique_ptr<Transaction> fresh();
    void put_away(std::unique_ptr<Transaction> transaction);
    void run(Session& session, CommandQueue& queue);
    void run(Session& session, Call& call);

    Server& server_;
    std::vector<std::unique_ptr<Transaction>> spare_;
    // During an EXEC whose reply may be replaced by an error: the pending output before that reply.
    std::optional<std::size_t> reply_start_;
    bool has_dropped_reply_ = false;
};

}  // namespace keel
