// SPDX-License-Identifier: BSD-3-Clause
//
// A primary's part in failover elections: it checks vote requests and grants or denies them. A replica votes only
// for a nominated candidate (election.h): as a voter of the same shard, or in place of its own primary.
//
//     request ─ valid ─> recorded in lastVoteEpoch ─ nodes.conf is saved ─> sent, and sent again for a repeated request
//                                                  `─ the save fails ─> dropped
//
// Redis denies a request as soon as it knows a later epoch, so simultaneous elections abort each other. Here a request
// that another shard's request has overtaken is still granted, if this node knows that it has not voted in its epoch.
//
// Invariants:
//   1. At most one candidate gets a vote in an epoch, also across restarts: a vote is on disk before it is sent.
//   2. A vote never delays or replaces another one, so several shards can hold elections at the same time.
//   3. Every vote of this node in an epoch above closed_epoch_ is in votes_.
//   4. The votes for one shard have ascending epochs.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "cluster/node_context.h"
#include "cluster/shard_copy.h"

namespace keel::cluster {

class VoteGranter {
  public:
    // `unclaimed`: slots whose recorded owner no longer claims them.
    VoteGranter(const NodeContext& context, const ShardCopy& copy, const SlotSet& unclaimed)
        : cx_(context), copy_(copy), unclaimed_(unclaimed) {}

    void handle_request(Node& candidate, const Message& message, std::int64_t now);
    // Sends the votes that have reached the disk, and forgets expired ones.
    void poll(std::int64_t now);
    // No more votes in the current epoch or an earlier one.
    void close_past_epochs();
    // The node has a new id.
    void clear();

  private:
    struct Vote {
        std::string candidate;
        std::string shard;
        std::uint64_t save = 0;
        std::int64_t granted_us = 0;
        bool is_sent = false;
    };

    [[nodiscard]] bool may_vote(const Node& candidate, const Message& message) const;
    // Null: the vote is granted.
    [[nodiscard]] const char* find_denial(Node& candidate, const Message& message);
    [[nodiscard]] bool is_overtaken_by_other_shards(const Node& candidate, std::uint64_t epoch) const;
    [[nodiscard]] bool correct_stale_slots(Node& candidate, const Message& message);
    // False: the vote is to be forgotten.
    [[nodiscard]] bool send_if_saved(std::uint64_t epoch, Vote& vote);
    void send_vote(Node& candidate, std::uint64_t epoch);

    const NodeContext& cx_;
    const ShardCopy& copy_;
    const SlotSet& unclaimed_;
    std::map<std::uint64_t, Vote> votes_;  // by epoch
    std::uint64_t closed_epoch_ = 0;
    std::uint64_t last_granted_ = 0;
    std::string last_denial_;
};

}  // namespace keel::cluster
