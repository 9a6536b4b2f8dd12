// SPDX-License-Identifier: BSD-3-Clause
//
// What each ACL user uses of this server, and the ceilings of `user-limit`. A Share is found by the user's name, so it
// survives ACL SETUSER and ACL LOAD. Unauthenticated connections have a share of their own, without limits.
//
// A request is charged after it has run. Each ceiling converts the cost into time, and moves the moment until which the
// share has used its rate:
//
//     ────── now - 100 ms ────── now ────── now + 10 s ──>
//               most credit       |  in debt: requests wait, in the order of their tickets
//
// Invariants:
//   1. Session::has_ceiling is set exactly while the share of the session has a ceiling.
//   2. A session is in `waiting_` exactly while it is Parked::throttled.
//   3. Only remove_unused() frees a share, and never one with a session.
//
// Not here: the order of the shares in the event loop (server/clients/run_queue.h).
#pragma once

#include <absl/functional/function_ref.h>

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "conf/settings/clients.h"
#include "protocol/base/clock.h"
#include "server/session/call.h"
#include "server/session/sessions.h"

namespace keel {

class Shares;

// A request with which servers replicate, vote or query each other, from a user who may send it.
[[nodiscard]] bool is_between_servers(const Session& session, const Call& call);

class Share {
  public:
    explicit Share(Shares& all) : all_(all) {}

    [[nodiscard]] const UserLimit& limit() const { return limit_; }
    // As of the last charge. If true, must_wait() decides.
    [[nodiscard]] bool may_be_in_debt() const { return may_be_in_debt_; }
    [[nodiscard]] bool must_wait(const Session& session, const Call& call);
    // Until it is the session's turn, and the debt is paid.
    void park(Session& session, bool misses_turn);
    // For a sliced read that has passed the ceiling, and has waited for its turn since.
    [[nodiscard]] bool admit_queued_read();
    // One request at a time that has missed its turn for a sliced command may take the next one despite a debt.
    [[nodiscard]] bool owes_turn_to(const Session& session) const {
        return owed_ticket_ != 0 && owed_ticket_ == session.share.ticket;
    }

    // The time that it has used while others were waiting, divided by its weight. The RunQueue keeps it.
    std::uint64_t virtual_ns = 0;

  private:
    friend class Shares;

    [[nodiscard]] double debt_end_us() const;
    void charge(const UserUsage& cost, std::int64_t now_us);
    void remove_waiter(std::uint64_t ticket, std::int64_t now_us);

    Shares& all_;
    UserLimit limit_;
    std::array<double, 3> used_until_us_{};  // of the CPU, requests and bandwidth
    bool may_be_in_debt_ = false;
    std::map<std::uint64_t, std::uint64_t> waiting_;  // session ids, by ticket
    std::size_t wake_count_ = 1;                      // doubles until the share is in debt again
    std::uint64_t owed_ticket_ = 0;
    std::int64_t admitted_read_us_ = 0;
    std::int64_t waiting_since_us_ = 0;
    std::int64_t throttled_since_us_ = 0;  // with interruptions of under a second
    std::int64_t throttled_until_us_ = 0;  // when `waiting_` last became empty; 0: never
    std::uint64_t throttled_us_ = 0;
    UserUsage usage_;  // without what its sessions have not reported
    std::uint64_t sessions_ = 0;
    std::uint64_t connections_ = 0;
    std::uint64_t refused_connections_ = 0;
};

class Shares {
  public:
    struct Report {
        Bytes user;
        const UserLimit* limit = nullptr;  // null without a `user-limit`
        UserUsage usage{};
        std::uint64_t connections = 0;
        std::uint64_t refused_connections = 0;
        std::uint64_t throttled_clients = 0;
        std::uint64_t throttled_us = 0;
    };

    Shares(Sessions& sessions, const Clock& clock) : sessions_(sessions), clock_(clock) {}
    Shares(const Shares&) = delete;
    Shares& operator=(const Shares&) = delete;

    void set_limits(const UserLimits& limits);
    [[nodiscard]] bool has_ceilings() const { return has_ceilings_; }
    [[nodiscard]] bool has_several_users() const { return connected_users_ > 1; }

    // Whether `connections` allows one more, unless `session` is among them already. Counts a refusal.
    [[nodiscard]] bool admit_connection(Bytes user, const Session* session = nullptr);
    // When a connection has been opened, or its user has changed.
    void assign(Session& session);
    void release(Session& session);

    // After a request of a session with a ceiling has run.
    void charge(Session& session, const Call& call, std::uint64_t reply_bytes);
    // After a blocked or sliced command of such a session has ended.
    void charge_late_reply(Session& session);
    void wake_throttled();
    // The throttled session that has the longest wait ahead among those that `matches` accepts, or null.
    [[nodiscard]] Session* last_throttled(absl::FunctionRef<bool(Session&)> matches) const;
    [[nodiscard]] std::int64_t next_wake_us() const;

    // By name. O(clients + users)
    [[nodiscard]] std::vector<Report> report() const;
    // The users whose requests have been waiting for that long.
    [[nodiscard]] std::vector<Bytes> throttled_for(std::int64_t duration_us) const;
    void reset_counters();
    void remove_unused(absl::FunctionRef<bool(Bytes user)> is_user);

  private:
    friend class Share;

    Share& share_of(Bytes user);
    void wake_first(Share& share, std::int64_t now_us);

    Sessions& sessions_;
    const Clock& clock_;
    UserLimits limits_;
    std::map<std::string, Share, std::less<>> by_user_;
    Share unauthenticated_{*this};
    std::vector<Share*> throttled_;  // those with waiting sessions
    std::uint64_t last_ticket_ = 0;
    std::size_t connected_users_ = 0;
    bool has_ceilings_ = false;
};

}  // namespace keel
