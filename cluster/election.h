// SPDX-License-Identifier: BSD-3-Clause
//
// A replica's candidacy to replace its primary, which has the FAIL flag, is the subject of a manual failover, or no
// longer serves the shard's voters. In the last case the voters have nominated this replica.
//
//     idle ─> delayed ─ its turn ─> requesting ─ a majority votes ─> promoting ─ the host is primary ─> idle
//                ^                      │
//                `─ too few votes ──────┘           delayed, requesting ─ the primary is back ─> idle
//
// A primary votes once per epoch, so simultaneous candidates split the vote. Three rules keep them apart:
//   - Within a shard, replicas start in the order of their offsets. One that has missed an import goes last.
//   - Failed shards start in the order of their primaries' ids, each at a fixed time or as soon as all shards before it
//     have a new primary.
//   - While several shards are failing, each uses epochs that no other shard uses.
//
// A nominated replica can also win without a majority of the primaries. It then needs a majority of its shard's voters, and
// a vote from every other shard with slots: from its primary, or from a nominated replica. So each shard has checked the
// candidate's slots and epoch, and none has a working primary on the other side of a partition.
//
// Invariants:
//   1. Each attempt uses a new epoch, in which this node votes for no other.
//   2. Only the votes of one epoch are added up. They stay valid during later attempts, until the election timeout.
//   3. A replica without a recent copy of its shard's data is a candidate only if an operator forces it or
//      `cluster-replica-validity-factor` is 0. The copy of a nominated replica may have any age, because its promotion
//      fetches the newest data of the voters.
//
// Not here: granting votes (vote_granter.h); taking the slots (this_node_roles.cpp).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/manual_failover.h"
#include "cluster/node_context.h"
#include "cluster/shard_copy.h"
#include "protocol/base/random.h"

namespace keel::cluster {

// Whether a nominated replica could win if the primary of this node's shard failed now. Also true for a shard without slots
// or replicas, which holds no election.
[[nodiscard]] bool can_elect_successor(const Nodes& nodes, std::size_t voter_majority);

class Election {
  public:
    Election(const NodeContext& context, const ShardCopy& copy, const ManualFailover& manual, const SlotSet& unclaimed,
             Random& random)
        : cx_(context), copy_(copy), manual_(manual), unclaimed_(unclaimed), random_(random) {}

    // Advances the election. Returns the epoch that was won once the host has become primary.
    [[nodiscard]] std::optional<std::uint64_t> poll(std::int64_t now);
    void handle_vote(const Node& voter, const Message& message);
    // The vote request of another candidate.
    void handle_rival_request(const Node& rival, const Message& message, std::int64_t now);
    void cancel();
    // This node has become the replica of another primary.
    void on_new_primary(std::int64_t now);

    [[nodiscard]] bool is_active() const { return state_ != State::idle; }
    [[nodiscard]] bool is_promoting() const { return state_ == State::promoting; }
    // What keeps this replica from replacing its primary; empty if nothing does, or the primary is up.
    [[nodiscard]] const std::string& obstacle() const { return obstacle_; }

  private:
    enum class State : std::uint8_t { idle, delayed, requesting, promoting };
    struct Attempt {
        std::uint64_t epoch = 0;
        std::int64_t started_us = 0;
        std::set<std::string> votes;  // of primaries
        std::set<std::string> replica_votes{};
        bool is_contested = false;  // another candidate uses the same epoch or a later one
    };

    void note_absence(std::int64_t now);
    [[nodiscard]] bool check_candidacy(std::int64_t now);
    [[nodiscard]] std::string find_obstacle(std::int64_t now) const;
    [[nodiscard]] std::string find_setting_obstacle() const;
    [[nodiscard]] bool is_backing_off(std::int64_t now) const;
    [[nodiscard]] std::string find_data_obstacle(std::int64_t now) const;
    [[nodiscard]] bool knows_more_slots(const Node& sibling) const;
    [[nodiscard]] std::int64_t replica_rank() const;
    [[nodiscard]] std::int64_t shard_rank() const;
    void schedule(std::int64_t now);
    [[nodiscard]] bool is_due(std::int64_t now);
    [[nodiscard]] std::uint64_t choose_epoch();
    void start_attempt(std::int64_t now);
    [[nodiscard]] bool should_retry(std::int64_t now) const;
    void request_votes(bool notifies_rivals, std::int64_t now);
    [[nodiscard]] bool has_all_shards(const Attempt& attempt) const;
    void promote_if_elected();

    const NodeContext& cx_;
    const ShardCopy& copy_;
    const ManualFailover& manual_;
    const SlotSet& unclaimed_;
    Random& random_;

    State state_ = State::idle;
    std::vector<Attempt> attempts_;  // oldest first
    int retries_ = 0;
    std::int64_t scheduled_us_ = 0;  // the delays count from here
    std::int64_t max_shard_rank_ = 0;
    std::int64_t first_in_line_us_ = 0;  // since when the shard rank is 0; 0: it is not
    std::int64_t sibling_request_us_ = 0;
    std::uint64_t sibling_epoch_ = 0;  // of that request
    bool is_nominated_ = false;
    std::int64_t nominations_from_us_ = 0;  // earlier ones concern the previous primary
    std::int64_t unsynced_primaries_ = 0;   // changes of the primary since the replication link was last up
    std::int64_t requested_us_ = 0;
    std::int64_t polled_us_ = 0;
    std::int64_t current_from_us_ = 0;  // after an absence, the node table may be outdated until then
    std::uint64_t won_epoch_ = 0;
    std::string obstacle_;
    std::string logged_obstacle_;
};

}  // namespace keel::cluster
