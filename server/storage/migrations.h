// SPDX-License-Identifier: BSD-3-Clause
//
// All MIGRATEs under way: who waits for which, over which connection, until when, and which keys are on their way. What
// is sent, and what replies mean, is migration.h's.
//
//     begin() suspends the client ─> transferring ─────────────────────────────> reply; the keys are unlocked
//                                    settle(): send, read,    `─> committing ─'
//                                    remove acknowledged keys     a cluster with voters: until a majority has the deletions
//
// Redis blocks all clients during MIGRATE. Here only requests that may modify its keys wait, and then run as if they had
// arrived after it. Reads are served from the source's copy until it is removed.
//
// Invariants:
//   1. Keys are removed in settle() alone, between commands. While clients are paused none is, except before CLUSTER
//      FAILOVER announces its offset. Only a MIGRATE inside of a transaction or a script is one piece with its
//      neighbours: run_inside() keeps all clients waiting until the target has answered.
//   2. No client modifies a locked key, or is redirected to the target to modify it. It can only expire or be evicted,
//      and the target's copy is valid in both cases.
//   3. A client that goes leaves its migration to come to its end: what the target has, is removed here.
//      CLIENT UNBLOCK and a role change stop it like a timeout: no key is removed after the reply.
//   4. A connection serves one migration at a time. It waits kKeepUs for the next one to the same target with the same
//      login: who knows no password gets nobody else's connection. A change of `tls-cluster` closes the kept ones.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "datatypes/command/context.h"
#include "server/storage/migration.h"

namespace keel {

class Footprint;
class MigrationQuorum;
class OutgoingLink;
class Session;
struct StorageDependencies;

class Migrations {
  public:
    Migrations(const StorageDependencies& deps, MigrationQuorum& quorum);
    ~Migrations();

    // Parks the caller of `cx` until it has its answer. The keys are there.
    void begin(Context& cx, MigrateRequest request);
    // From beginning to end, before it returns. The keys are there.
    Status run_inside(Context& cx, MigrateRequest request);

    [[nodiscard]] bool has_locks() const { return has_locks_; }
    // A target may have a copy of a key that has not been removed here yet.
    [[nodiscard]] bool is_transferring() const;
    // Whether the request may modify a locked key, or is a MIGRATE that has to yield to one that may.
    [[nodiscard]] bool must_wait(Footprint& footprint) const;
    // Whether it may modify a key that stays locked until the voters have a majority again.
    [[nodiscard]] bool awaits_lost_majority(Footprint& footprint) const;
    // Suspends a client that must wait. It is admitted again when a migration ends.
    void defer(Session& session, Footprint& footprint);

    // Goes on with whatever has news, or whose time is over. Once a turn.
    void settle() {
        if (has_locks_) [[unlikely]]
            look_at_all();
    }
    // When settle() has something to do even without news, by the steady clock.
    [[nodiscard]] std::int64_t next_look_us() const;
    // Ends connections that were not used for long; now and then.
    void cron();
    // Stops all migrations. No client may be waiting for one. Keys that the target has not acknowledged stay here.
    void abort_all();

    // For INFO: connections, in use or kept.
    [[nodiscard]] std::size_t link_count() const { return jobs_.size() + kept_.size(); }

    // For each key that a migration has removed here.
    std::function<void(Bytes key)> on_key_moved = [](Bytes) {};

  private:
    class Job;
    static constexpr std::int64_t kKeepUs = 10'000'000;
    static constexpr std::size_t kMostKept = 64;
    using Target = std::tuple<std::string, std::string, std::string, std::string>;  // host, port, user, password
    struct Kept {
        Target target;
        std::unique_ptr<OutgoingLink> link;
        std::int64_t since_us;
    };

    void look_at_all();
    [[nodiscard]] bool is_paused() const;
    [[nodiscard]] static bool conflicts(const Job& job, Footprint& footprint);
    Job& add(std::unique_ptr<Job> job);
    void on_unlocked();
    void answer(Job& job);
    void on_cancel(Job& job, bool disconnected);
    std::unique_ptr<OutgoingLink> kept_link(const Target& target);
    std::unique_ptr<OutgoingLink> new_link(const MigrateRequest& request);
    [[nodiscard]] bool is_reusable(const OutgoingLink& link) const;
    void keep(const Target& target, std::unique_ptr<OutgoingLink> link);

    const StorageDependencies& deps_;
    MigrationQuorum& quorum_;
    std::vector<std::unique_ptr<Job>> jobs_;  // a handful: looked at one by one
    std::vector<Kept> kept_;
    bool has_locks_ = false;             // !jobs_.empty(), in one load
    bool has_unbounded_waiter_ = false;  // a request waits for all transfers
    bool news_ = false;
};

}  // namespace keel
