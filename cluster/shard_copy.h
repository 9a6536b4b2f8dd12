// SPDX-License-Identifier: BSD-3-Clause
//
// Whether a replica holds a copy of its shard's data, and how old it is. The election depends on both.
//
//     none ─ syncs with its primary ─────────────────────> dated
//     none ─ starts with keys in the slots of its shard ─> undated ─ syncs ─> dated
//     primary ─ demoted within its shard ────────────────> undated; dated if its writes were paused for the failover
//     any ─ moves to another shard ──────────────────────> foreign, which is like none; none if it never had data
//
// A new primary within the shard changes nothing: the copy is as recent as before. A replica also moves to
// another shard when its primary does. Offsets of different shards are not comparable.
//
// nodes.conf records `foreign`: an old snapshot of a drained shard has keys in slots that the new shard owns by now.
// A replica that starts with that record and such keys is `doubtful`, since it may also have crashed just after its first
// sync. It ranks behind all other copies, and ahead of empty replicas.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "cluster/node_context.h"

namespace keel::cluster {

// Voters can need 10 s and a fetch to elect the winner of the cluster's election.
inline constexpr std::int64_t kVoterElectionUs = 15'000'000;

// Why the announcements of a replica and of its primary show that the replica's data is not the shard's; null if they do not.
// The replica may not know it: it has missed what happened to its primary.
[[nodiscard]] const char* find_sign_of_foreign_data(const Nodes& nodes, const Node& replica);

class ShardCopy {
  public:
    explicit ShardCopy(const NodeContext& context) : cx_(context) {}

    // A replica has loaded its files.
    void on_loaded();
    void on_demoted(bool was_paused, std::int64_t now);
    // The primary has another shard id, which this replica is about to adopt.
    void on_new_shard_id();
    void on_shard_left();
    void discard() { state_ = State::none; }
    void set_foreign() { state_ = State::foreign; }
    // The files of this replica may hold the data of another shard.
    [[nodiscard]] bool is_foreign() const {
        return (state_ == State::foreign || state_ == State::doubtful) && cx_.nodes.self().is_replica;
    }
    // Samples the replication link.
    void update(std::int64_t now);

    [[nodiscard]] bool exists() const;
    // This replica is a voter of its current shard, not of one that it has left.
    [[nodiscard]] bool is_shard_voter() const;
    // ... and has data, and those voters need a new primary.
    [[nodiscard]] bool is_nominated() const;
    // Time since the copy was last known to be current; none if that is unknown.
    [[nodiscard]] std::optional<std::int64_t> age_ms(std::int64_t now) const;
    // The replication offset that this node announces. 0 for a replica without a copy, which ranks it last.
    [[nodiscard]] std::uint64_t offset() const;

  private:
    enum class State : std::uint8_t { none, foreign, doubtful, undated, dated };

    void note_other_shards();

    const NodeContext& cx_;
    State state_ = State::none;
    std::int64_t current_us_ = 0;
    // For a copy that was made before the shard id was known: the shards that other primaries were serving then.
    std::set<std::string> other_shards_;
};

}  // namespace keel::cluster
