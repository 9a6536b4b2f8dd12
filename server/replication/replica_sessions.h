// SPDX-License-Identifier: BSD-3-Clause
//
// The primary's side of replication: the client sessions that have become replicas, as outputs for repl::Replicas.
//
// Invariant: a session that the state machine closes ends in close_pending(), never while the state machine is running.
#pragma once

#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "replication/node.h"
#include "server/session/sessions.h"

namespace keel {

class ReplicaSessions {
  public:
    ReplicaSessions(Sessions& clients, repl::Node& node);
    ~ReplicaSessions();

    // Registers the session if it is new.
    repl::Replica& replica_of(Session& session);
    // Returns false if the session was not registered.
    bool remove(const Session& session);
    void close_pending();

    [[nodiscard]] bool empty() const { return outputs_.empty(); }
    [[nodiscard]] std::uint64_t unsent_bytes() const;

  private:
    class Output;

    Sessions& clients_;
    repl::Node& node_;
    std::unordered_map<std::uint64_t, std::unique_ptr<Output>> outputs_;  // by session id
    std::vector<std::uint64_t> closing_;
};

}  // namespace keel
