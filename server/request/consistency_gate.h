// SPDX-License-Identifier: BSD-3-Clause
//
// Gives each request its consistency level (docs/guides/consistency.md): from its prefix, else its connection, else its user.
// The namespaces of its keys can raise it.
//
//     admit() ─ the level cannot be provided ─> refused
//        `─> the command runs at once ─> hold(): its reply waits for a watermark ─ settle() ─> is sent, or becomes UNCERTAIN
//
// Invariants:
//   1. A request that is refused has done nothing. One that has run gets its own reply or UNCERTAIN.
//   2. Only commands that read or write data have a level. Administration and replication work without a majority.
//   3. A session with Session::is_eventual never gets here.
//
// Not here: what a reply must wait for (replication/watermarks.h); AFTER and MAXAGE (session_reads.h).
#pragma once

#include <cstdint>
#include <memory>

#include "protocol/base/result.h"
#include "server/namespaces/evictable_writes.h"
#include "server/request/recent_writes.h"
#include "server/request/session_reads.h"

namespace keel {

struct Server;

class ConsistencyGate {
  public:
    explicit ConsistencyGate(Server& server);

    // The level of the session's requests without a prefix.
    [[nodiscard]] ConsistencyLevel default_level(const Session& session) const;
    // An error if no request could have this level before the configuration changes.
    [[nodiscard]] Status check_configuration(ConsistencyLevel level) const;
    // Whether a prefix may precede this resolved command.
    [[nodiscard]] static Status check_prefix(const ConsistencyPrefix& prefix, const Call& call);

    // The last admission check. Ran::done: the request may run. Sets Session::holds_reply.
    [[nodiscard]] Result<Ran> admit(Session& session, Footprint& footprint);
    // For a request that was admitted at a lower level than it now needs: a running script, or a blocked command.
    [[nodiscard]] Status raise(Session& session, const Call& call, ConsistencyLevel level);
    // Before the reply to a refused request is written. May replace the error, and set Session::holds_reply.
    void note_refusal(Session& session, const Call& call, Error& error);
    // Before a blocked request with Session::holds_reply runs again or is answered.
    void resume(Session& session);
    // After a request with Session::holds_reply has run. Null: it is not known what the reply depends on.
    void hold(Session& session, const Call* call);

    // After a change of the namespaces.
    void note_namespace_change() { has_new_namespaces_ = true; }

    // Once per event-loop iteration, after all commands.
    void settle() {
        reads_.settle();
        if (has_new_namespaces_) [[unlikely]]
            follow_strong_namespaces();
        if (strong_writes_ != nullptr) strong_writes_->settle();
        if (recent_writes_ != nullptr) recent_writes_->settle();
        if (has_held_) [[unlikely]]
            release_confirmed();
    }
    [[nodiscard]] std::int64_t next_timeout_us() const;

    [[nodiscard]] SessionReads& reads() { return reads_; }

  private:
    [[nodiscard]] ConsistencyDemand demand_of(const Session& session, const Call& call) const;
    [[nodiscard]] std::int32_t timeout_of(const Session& session, const ConsistencyDemand& demand) const;
    [[nodiscard]] Result<Ran> check_demand(Session& session, const Call& call, ConsistencyDemand& demand);
    [[nodiscard]] Status check_level(Session& session, const Call& call, ConsistencyLevel level);
    void begin_request(Session& session, const ConsistencyDemand& demand);
    [[nodiscard]] std::uint64_t last_change(const Call* call, int db, std::uint64_t end);
    void follow_strong_namespaces();
    void release_confirmed();

    Server& server_;
    SessionReads reads_;
    EvictableWrites evictable_writes_;
    std::unique_ptr<RecentWrites> strong_writes_;  // of the STRONG namespaces; null if there are none
    std::unique_ptr<RecentWrites> recent_writes_;  // from the first read that needs it
    bool has_new_namespaces_ = false;              // since `strong_writes_` was chosen
    bool has_held_ = false;                        // any reply, since the start
    std::uint64_t epoch_ = 0;                      // that HeldReplies knows
};

}  // namespace keel
