// SPDX-License-Identifier: BSD-3-Clause
//
// The replication offset of each client's last write, for WAIT and WAITAOF.
//
// While a server is primary, its own stream position (Session::written_to) and the replication offset advance together. They
// part when it becomes a replica. So the offsets are recorded at that moment, and checked against the history that the server
// has when it is promoted again.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>

#include "protocol/base/result.h"
#include "replication/history.h"

namespace keel {

class CommandStream;
class Session;
class Sessions;

class ClientWrites {
  public:
    ClientWrites(const Sessions& clients, const CommandStream& stream) : clients_(clients), stream_(stream) {}

    // Both are O(clients).
    void on_demoted(const repl::History& history);
    void on_promoted(const repl::History& history);

    // The offset after the session's last write; 0 if it has written nothing. An error if a failover discarded one of its
    // writes: once, and again until the session writes something new.
    [[nodiscard]] Result<std::uint64_t> last_offset(const Session& session, const repl::History& history);

    // For session tokens: true, once, if the history lacks a write that the session made before this server became a replica.
    [[nodiscard]] bool take_loss(const Session& session, const repl::History& history);

  private:
    // A session's last write before this server became a replica.
    struct Earlier {
        std::uint64_t written_to = 0;
        std::uint64_t offset = 0;
        std::uint64_t epoch = 0;  // 0: take_loss() has reported it
        bool is_lost = false;
    };

    [[nodiscard]] std::uint64_t current_offset(const Session& session, const repl::History& history) const;

    const Sessions& clients_;
    const CommandStream& stream_;
    std::optional<repl::History> demoted_with_;
    std::unordered_map<std::uint64_t, Earlier> earlier_;  // by session id; rebuilt at each demotion
};

}  // namespace keel
