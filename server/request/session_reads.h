// SPDX-License-Identifier: BSD-3-Clause
//
// Session tokens, and requests that wait until this server has reached a token (AFTER) or is recent enough (MAXAGE).
//
//     admit() ─ reached ─> runs          lost ─> SESSIONLOST          behind ─> deferred ─ settle() ─> admit() again
//                                                                                 `─ timeout ─> TRYAGAIN, or MOVED
//
// A token names a group by its id, and in a cluster by its shard id. Keys move between shards, and tokens do not follow them. So
// a cluster node first proves that it is up to date (replication/freshness.h) if
//   - the slots of its shard have changed: it may lack a key that has arrived;
//   - the token has a position of another shard that is later than any it has served: a key may have left for that shard.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/result.h"
#include "replication/session_token.h"
#include "server/core/scheduler.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

struct Server;

class SessionReads {
  public:
    explicit SessionReads(Server& server) : server_(server) {}

    // CONSISTENCY TOKEN
    [[nodiscard]] Result<std::string> token_for(const Session& session, std::span<const Bytes> others);
    // This shard's position in the token; {0, 0} if it names other shards only. None: this replica has yet to learn its group.
    [[nodiscard]] Result<std::optional<repl::LogEnd>> position_in(Bytes token);
    // Tells whether a position from position_in() still belongs to this server's data.
    [[nodiscard]] std::size_t shard_digest() { return std::hash<Bytes>{}(own_shard()); }

    // Ran::done: the request may run.
    [[nodiscard]] Result<Ran> admit(Session& session, const Call& call, const ConsistencyDemand& demand,
                                    std::int32_t timeout_ms);
    // The same for a request that needs what this server is about to have: its group, or the group's first epoch.
    [[nodiscard]] Result<Ran> await_group(Session& session, const Call& call, std::int32_t timeout_ms);

    // Once per event-loop iteration: readmits the requests whose wait has ended.
    void settle() {
        if (!deferred_.empty()) [[unlikely]]
            readmit_ready();
    }
    [[nodiscard]] std::int64_t next_timeout_us() const;

  private:
    struct Deferred {
        std::uint64_t session_id;
        std::int64_t deadline_us;
        repl::LogEnd after;
        std::int64_t fresh_us;
        std::size_t shard_digest = 0;
    };

    [[nodiscard]] Status check_group();
    [[nodiscard]] Bytes own_shard();
    [[nodiscard]] Status check_origin(const repl::SessionToken& token);
    [[nodiscard]] std::optional<repl::Reach> reach(const repl::LogEnd& after, std::int64_t fresh_us);
    [[nodiscard]] bool has_unserved_position(const repl::SessionToken& token);
    [[nodiscard]] Error session_lost(const ErrorText& why);
    [[nodiscard]] Result<Ran> defer(Session& session, const Call& call, Deferred wait);
    void readmit_ready();

    Server& server_;
    std::vector<Deferred> deferred_;
    repl::SessionToken served_;  // the latest positions of other shards
};

// For a request that a replica cannot serve: MOVED in a cluster, REDIRECT for a client that understands it, else `otherwise`.
[[nodiscard]] Error redirect_to_primary(Server& server, Session& session, const Call& call, const ErrorText& otherwise);

}  // namespace keel
