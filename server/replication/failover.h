// SPDX-License-Identifier: BSD-3-Clause
//
// FAILOVER: this server gives its role to a replica that has all of its data.
//
//     begin() ─> waits: writes stand still until a replica has confirmed all
//                  │ `─ too long, ABORT ──────────────────────────────────────> goes on as before
//                  `─> hands_over: follows that replica, which it asks to lead ─> is its replica
//                        `─ refused, or no answer ────────────────────────────> leads again
//
// Invariants:
//   1. From the moment at which writes stand still until the other one leads, or this one again, nothing changes the data.
//   2. With FORCE only the time decides: what the replica lacks then is lost, as the operator said.
#pragma once

#include <cstdint>
#include <optional>

#include "protocol/base/result.h"
#include "replication/history.h"

namespace keel {

struct ReplicationDependencies;

class Failover {
  public:
    enum class State : std::uint8_t { none, waits, hands_over };
    struct Wish {
        std::optional<repl::Address> to;  // none: whoever has all first
        bool force = false;
        std::int64_t timeout_ms = 0;  // 0: `repl-timeout`
    };

    explicit Failover(const ReplicationDependencies& deps) : deps_(deps) {}

    [[nodiscard]] Status begin(const Wish& wish);
    // FAILOVER ABORT
    [[nodiscard]] Status abort();
    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] bool active() const { return state_ != State::none; }
    // Once a turn while it is active.
    void look();

  private:
    [[nodiscard]] std::optional<repl::Address> target() const;
    void hand_over(const repl::Address& to);
    void give_up(Bytes why);
    void end();

    const ReplicationDependencies& deps_;
    State state_ = State::none;
    Wish wish_;
    std::uint64_t offset_ = 0;  // that the replica has to have
    std::int64_t until_us_ = 0;
};

}  // namespace keel
