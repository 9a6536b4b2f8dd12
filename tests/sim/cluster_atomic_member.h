// SPDX-License-Identifier: BSD-3-Clause
//
// A simulated node whose dataset has counters and a migration ledger. Both are derived from one log, which stands for the AOF
// and the replication stream. A slot has one counter, stored as the ids of its increments, so that a lost or repeated one shows.
//
// Voters follow Viewstamped Replication. Node n belongs to group n % kShards.
//   1. A promotion needs a majority of the group, starts a new term, and adopts the newest log of that majority.
//   2. A replica neither receives from nor acknowledges to a primary of an earlier term.
//   3. A primary that reaches a node of a later term steps down. One that restarts needs a new term.
//   4. A node that has lost its data does not vote until it has synced.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/atomic/ledger.h"
#include "tests/sim/cluster_world.h"

namespace keel::sim {

using Counter = std::vector<std::uint64_t>;

struct DataChange {
    enum class Kind : std::uint8_t { increment, erase, record };
    Kind kind = Kind::increment;
    unsigned slot = 0;
    Counter increments{};
    std::string record{};
};

class AtomicMember final : public ClusterMember {
  public:
    static constexpr int kShards = 4;
    using Counters = std::map<unsigned, Counter>;

    using ClusterMember::ClusterMember;

    void start() override;
    // The node is down, and its log is lost.
    void lose_data();
    [[nodiscard]] const std::vector<AtomicMember*>& group() const;
    // By the client port.
    [[nodiscard]] bool reaches(const AtomicMember& other) const;
    bool has_bus_fault = false;  // its partition affects only the cluster bus

    // ---- Data

    [[nodiscard]] const Counters& counters() const { return counters_; }
    // While this stays the same, counters only grow.
    [[nodiscard]] std::uint64_t deletions() const { return deletions_; }
    [[nodiscard]] cluster::MigrationLedger& ledger() { return ledger_; }
    // A write on a primary. The caller applies a record to the ledger.
    void append(const DataChange& change);
    [[nodiscard]] std::uint64_t offset() const { return log_.size(); }
    // By a majority of the voters; without voters, by all online replicas.
    [[nodiscard]] bool is_replicated(std::uint64_t offset) const;
    // Grows whenever this node stops or starts being a primary.
    [[nodiscard]] std::uint64_t role_changes() const { return role_changes_; }
    // Its group has begun a later term, so no write of this node can be acknowledged.
    [[nodiscard]] bool is_superseded() const;
    [[nodiscard]] bool is_recovering() const { return is_recovering_; }

    // Slots of records that this node has discarded in a full sync, because its new primary did not have them,
    // and of keys that it kept as a replaced primary. The operator deletes the copies.
    cluster::SlotSet lost_records;

    // ---- cluster::Host

    [[nodiscard]] cluster::DataState data() const override;
    void replicate_from(const cluster::Node& primary) override;
    void promote() override;
    [[nodiscard]] bool is_primary() const override { return ClusterMember::is_primary() && !is_deposed_; }
    [[nodiscard]] bool has_keys(unsigned slot) const override { return counters_.contains(slot); }

  private:
    using Log = std::vector<std::shared_ptr<const DataChange>>;
    struct Ack {
        std::uint64_t offset = 0;
        std::uint64_t life = 0;
        std::int64_t received_us = 0;
    };

    [[nodiscard]] bool shares_voters_with(const ClusterMember& other) const override {
        return other.number % kShards == number % kShards;
    }
    [[nodiscard]] bool is_connected_to(const ClusterMember& other) const override;
    void copy_data() override;
    void finish_promotion() override;
    [[nodiscard]] bool can_sync_with(AtomicMember& primary);
    [[nodiscard]] bool poll_full_sync(const AtomicMember& primary);
    void note_lost_records(const Log& log);
    void step_down();
    void elect(const std::vector<AtomicMember*>& reached);
    void change_role();
    [[nodiscard]] bool is_prefix_of(const Log& log) const;
    void apply(const DataChange& change, cluster::MigrationLedger& ledger);
    void replay(const Log& log, std::size_t end);
    void load(Log log);

    mutable std::vector<AtomicMember*> group_;  // filled at the first use
    Log log_;
    Counters counters_;
    std::uint64_t deletions_ = 0;
    cluster::MigrationLedger ledger_;
    std::map<const AtomicMember*, Ack> acks_;
    std::uint64_t role_changes_ = 0;

    std::uint64_t term_ = 0;
    std::uint64_t log_term_ = 0;     // the last term whose initial log this node has
    std::uint64_t term_offset_ = 0;  // the size of that initial log
    bool is_deposed_ = false;
    bool has_restarted_ = false;  // its promotion yields to a running primary
    bool is_recovering_ = false;
};

}  // namespace keel::sim
