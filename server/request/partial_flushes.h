// SPDX-License-Identifier: BSD-3-Clause
//
// FLUSHDB and FLUSHALL in a database that has a namespace with `flush no` (datatypes/command/flusher.h). The keys must be
// deleted one by one, so in a large database a sweep does that in slices before the command runs:
//
//     request ─> admit() ─> deferred ─> slices of the sweep ─> readmitted ─> all checks again ─> handler ─> flush_partly()
//
// Meanwhile other clients see keys vanish, as under eviction. The handler deletes the few that were written since the last
// slice, so the state after it is that of an atomic flush. A sweep whose client has disconnected still runs to its end.
//
// A flush runs at once in a transaction or script, and wherever losing some keys early would break a guarantee: if it has a
// consistency level, or covers a feed or a backing store that saves writes.
//
// Invariants:
//   1. A sweep deletes keys only for a request that has passed the admission checks, and only while the server may write.
//   2. Each sweep is for the current namespaces.
//   3. A request waits for at most one complete sweep. If it then takes too long to return, it runs at once.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "datatypes/command/flusher.h"
#include "server/core/service.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

class FlushSweep;
struct Server;

class PartialFlushes final : public Service, public Flusher {
  public:
    explicit PartialFlushes(Server& server);
    ~PartialFlushes() override;
    PartialFlushes(const PartialFlushes&) = delete;
    PartialFlushes& operator=(const PartialFlushes&) = delete;

    // For a client's FLUSHDB or FLUSHALL. Ran::parked: the client was deferred.
    [[nodiscard]] Result<Ran> admit(Session& session, const Call& call);

    [[nodiscard]] bool is_empty(const Database& db) const override;
    Status check_partial_flush(const Database& db) override;
    void flush_partly(Context& cx, Database& db, bool lazily) override;

    void apply_settings() override;
    bool work() override;
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const override;

  private:
    struct Job {
        std::unique_ptr<FlushSweep> sweep;
        bool is_lazy = false;
        bool is_running = true;  // false: it only records writes, for the requests that were readmitted
        std::int64_t expires_us = kNeverUs;
        std::size_t expected_requests = 0;
    };

    [[nodiscard]] std::unique_ptr<FlushSweep> make_sweep(Database& db) const;
    [[nodiscard]] std::vector<std::string> kept_namespaces() const;
    [[nodiscard]] bool has_level(const Session& session) const;
    [[nodiscard]] bool may_sweep(int db) const;
    [[nodiscard]] bool may_write() const;
    void abort_slot_migrations() const;
    // Returns whether all running sweeps are done.
    [[nodiscard]] bool run_slice();
    // Readers that take turns would pin its key again before the next retry.
    [[nodiscard]] bool has_release() const;
    void readmit_all();
    void cancel();

    Server& server_;
    std::map<int, Job> jobs_;             // by database
    std::vector<std::string> kept_;       // kept_namespaces() of the jobs
    std::vector<std::uint64_t> waiting_;  // session ids
    // Session::commands of those whose sweep has ended, by session id. It changes when their request has run.
    std::map<std::uint64_t, std::uint64_t> swept_;
    std::optional<int> unmarked_db_;  // of the requests since the last slice; -1: several databases
    std::int64_t next_slice_us_ = 0;
    std::optional<std::uint64_t> seen_releases_;  // while a sweep waits for a key that is being read
};

}  // namespace keel
