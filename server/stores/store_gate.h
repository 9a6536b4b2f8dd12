// SPDX-License-Identifier: BSD-3-Clause
//
// Key loading for backing stores. As in the tier's KeyGate, a request waits before it has changed anything, and then
// passes all admission checks again. Here a load can fail without failing the request, which then reads a stale value.
//
// Invariants:
//   1. A handler reads a backed key only if it is fresh, known to be absent, or stale after a failed load. So a failure is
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

    // A shortcut for a simple command. If true, it runs without admit() and before_command().
    [[nodiscard]] bool admits_at_once(const Session& session, const Call& call);
    Result<Ran> admit(Session& session, const Call& call);
    [[nodiscard]] bool is_loading_for(const Session& session) const;
    // A later request of a client for which is_loading_for() holds.
    void look_ahead(const Session& session, const Call& call);
    // Before each handler. `is_nested`: it has not just passed admit(), as in a transaction or a script.
    Status before_command(const Session& session, const Call& call, bool is_nested);

    // Resumes the clients whose loads have ended.
    void work();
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
    struct Read {
        Store* store;
        Bytes key;
        RowCache::State state;
    };
    Status prepare(const Session& session, const Read& read);
    Status load(const Session& session, const Read& read);
    void begin_round(Wait& wait) const;
    void end_request(const Session& session, bool runs);

    const Dependencies& deps_;
    StoreList& stores_;
    BackedKeys keys_;
    std::vector<Read> reads_;                        // of the request that admit() saw last
    std::unordered_map<std::uint64_t, Wait> waits_;  // by session
    std::uint64_t seen_ended_count_ = 0;
    bool is_tracked_ = false;  // the client of the running request has a cache of its own
};

}  // namespace keel::stores
