// SPDX-License-Identifier: BSD-3-Clause
//
// Requests wait here for loads, saves and fences (access_rule.h). As in the tier's KeyGate, a request waits before it has changed anything, and then
// passes all admission checks again. Here a load can fail without failing the request, which then reads a stale value.
//
// Invariants:
//   1. A handler reads a backed key only if it is fresh, pending, known to be absent, or stale after a failed load. So a failure is
//      never answered with null.
//   2. A request starts no load after its timeout, so it waits for at most twice that.
#pragma once

#include <map>
#include <unordered_map>

#include "server/stores/backed_keys.h"

namespace keel::stores {

class StoreGate {
  public:
    StoreGate(const Dependencies& deps, StoreList& stores) : deps_(deps), stores_(stores), keys_(stores) {}

    // A shortcut for a simple command. If true, it runs without admit() and the CommandGuard.
    [[nodiscard]] bool admits_at_once(const Session& session, const Call& call);
    Result<Ran> admit(Session& session, Footprint& footprint);
    [[nodiscard]] bool is_loading_for(const Session& session) const;
    // A later request of a client for which is_loading_for() holds.
    void look_ahead(const Session& session, const Call& call);
    // The request that admit() saw last is about to run, or is refused.
    void end_request(const Session& session, bool runs);

    // A save, a fence or a slot handover may have ended.
    void note_progress();
    void on_store_removed() { seen_ended_count_ = UINT64_MAX; }
    // Resumes the clients whose waits have ended.
    void work(std::int64_t now_us);
    [[nodiscard]] std::int64_t next_work_us() const { return next_timeout_us_; }
    // Forgets the loads of requests that never ran. Periodic.
    void drop_unused();

  private:
    // The loads of a client's current batch of requests.
    struct Wait {
        std::map<std::pair<const Store*, std::string>, std::shared_ptr<const KeyLoad>> loads;
        std::vector<std::shared_ptr<const KeyLoad>> awaited;
        std::int64_t started_us = 0;  // of the first request
        std::int64_t resumed_us = 0;
        unsigned rounds = 0;
    };
    struct Need {
        Store* store;
        Bytes key;
        Access access;
        KeyState state;
    };
    [[nodiscard]] Status check_writes() const;
    Status prepare(const Session& session, const Need& need);
    Status load(const Session& session, const Need& need);
    void trace_load(const Session& session, const Need& need) const;
    Status await_progress(const Session& session, const Need& need, Step step);
    Wait& wait_of(const Session& session, std::int64_t now_us);
    void begin_round(Wait& wait) const;

    const Dependencies& deps_;
    StoreList& stores_;
    BackedKeys keys_;
    std::vector<Need> needs_;                        // of the request that admit() saw last
    std::unordered_map<std::uint64_t, Wait> waits_;  // by session
    std::uint64_t seen_ended_count_ = 0;
    std::shared_ptr<KeyLoad> progress_;        // shared by all that wait for something other than a load
    std::int64_t next_timeout_us_ = kNeverUs;  // of those
};

}  // namespace keel::stores
