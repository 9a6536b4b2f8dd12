// SPDX-License-Identifier: BSD-3-Clause
//
// Key loading: a request whose values are not in memory waits for them, while other clients continue.
//
//     admit() ── all values are there ──> the request runs ──> work(): its loads are dropped
//        `─> loads start, also for the rest of its batch ─> deferred ── work() ──> all admission checks again
//
// Invariants:
//   1. A waiting request has changed nothing.
//   2. A client holds its loads until its request has run, so cooling cannot starve it.
//   3. No request starts loads while those of others exceed the budget.
//   4. Correctness does not depend on the gate: a value that it has missed is read by a blocking call.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <unordered_map>
#include <vector>

#include "server/core/cold_keys.h"
#include "server/core/footprint.h"
#include "server/core/waiters.h"

namespace keel {

class KeyGate {
  public:
    KeyGate(Keyspace& keyspace, const SettingsView& settings, Sessions& sessions, Waiters& waiters, const Clock& clock)
        : keyspace_(keyspace), settings_(settings), sessions_(sessions), waiters_(waiters), clock_(clock) {}

    // ---- Clients

    // Of a simple command.
    [[nodiscard]] bool has_cold_value(int db, const Call& call) {
        bool found = false;
        cold_keys_.each(keyspace_.db(db), call, [&found](const Key&, const Entry&, Use) { found = true; });
        return found;
    }
    // Of any request, including EXEC.
    [[nodiscard]] bool has_cold_value(Footprint& footprint);
    // An error refuses the request.
    Result<Ran> admit(Session& session, Footprint& footprint);
    [[nodiscard]] bool is_loading_for(const Session& session) const;
    // A later request of a client for which is_loading_for() holds.
    void look_ahead(const Session& session, const Call& call) {
        look_ahead(holds_.at(session.id), session.db_index, call);
    }

    // ---- The replication stream

    // For its cold values, or for the tier to make room.
    [[nodiscard]] bool must_stream_wait(Footprint& footprint);
    void set_stream_in_transaction(bool is_inside) {
        is_stream_in_transaction_ = is_inside;
        loads_before_transaction_ = accepted_loads_.size();
    }
    void look_ahead_in_stream(int db, const Call& call) { look_ahead(stream_, db, call); }
    [[nodiscard]] bool is_stream_waiting() const { return !stream_.is_done(); }

    // Resumes the clients whose loads are done, and drops the loads that were used. Once per event-loop iteration.
    void work();
    // The event loop must not sleep.
    [[nodiscard]] bool has_work() const;

  private:
    struct Hold {
        std::vector<std::shared_ptr<const KeyLoad>> loads;
        mutable std::size_t done = 0;  // of the first loads
        std::uint64_t commands = 0;    // Session::commands, which identifies the request
        unsigned rounds = 0;           // 0: it only waits for its next turn
        std::int64_t resumed_us = 0;   // 0 while it waits

        [[nodiscard]] bool is_done() const;
    };
    void each_cold(Footprint& footprint, absl::FunctionRef<void(const Entry&)> visit);
    [[nodiscard]] bool ends_turn(Session& session);
    Result<Ran> wait_for(Session& session, Hold wanted, bool must_queue);
    void look_ahead(Hold& hold, int db, const Call& call);
    void add_load(Hold& hold, const Entry& entry) const;
    [[nodiscard]] bool is_over_budget() const;
    [[nodiscard]] bool may_prefetch_for_stream() const;
    [[nodiscard]] bool keeps(std::uint64_t session_id, Hold& hold, std::int64_t now_us);

    Keyspace& keyspace_;
    const SettingsView& settings_;
    Sessions& sessions_;
    Waiters& waiters_;
    const Clock& clock_;
    ColdKeys cold_keys_;
    std::unordered_map<std::uint64_t, Hold> holds_;  // by session
    std::deque<std::uint64_t> awaiting_budget_;
    Hold stream_;
    std::vector<std::shared_ptr<const KeyLoad>>
        accepted_loads_;  // of the stream's commands that are about to run, or queued
    bool is_stream_in_transaction_ = false;
    std::size_t loads_before_transaction_ = 0;  // in accepted_loads_
    std::uint64_t turn_session_ = 0;
    std::uint64_t turn_start_bytes_ = 0;
};

}  // namespace keel
