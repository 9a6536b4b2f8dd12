// SPDX-License-Identifier: BSD-3-Clause
//
// The parts of a Node that serve consistency levels and session reads, and what they learn from the primary.
//
// Invariant: group() names the group that the data in memory came from, not that of a primary which has yet to replace it. A
// token is compared with the history only if the groups match.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "replication/freshness.h"
#include "replication/session_token.h"
#include "replication/watermarks.h"

namespace keel::repl {

class Consistency {
  public:
    Consistency(const Watermarks::Dependencies& deps, VoterGroup::Member& node, Replicas& replicas, ReplicaLink& link,
                const History& history, const std::string& run_id)
        : voters_(deps.voters),
          node_(node),
          replicas_(replicas),
          history_(history),
          rules_(deps.host.voter_rules()),
          watermarks_(deps),
          freshness_({node, deps.host, replicas, link, watermarks_, run_id, deps.clock}) {}

    [[nodiscard]] Watermarks& watermarks() { return watermarks_; }
    [[nodiscard]] Freshness& freshness() { return freshness_; }

    // The id of the group of voters, also on a replica that does not vote. Empty if there is none, or it is not known yet.
    [[nodiscard]] const std::string& group();
    // This replica has synchronized with a primary that has no formed group of voters, or is an older release.
    [[nodiscard]] bool has_unsupported_primary() const { return !node_.leads() && is_unsupported_ && group_.empty(); }
    // The primary answers requests for a heartbeat.
    [[nodiscard]] bool has_heartbeats() const { return has_heartbeats_; }
    // Whether the data includes a position of this group.
    [[nodiscard]] Reach locate(const LogEnd& position);

    // At the end of an event-loop iteration, when the stream has all commands.
    void flush() {
        freshness_.flush();
        watermarks_.flush();
    }

    void on_greeting(const VoterGreeting& greeting);
    // The data is that of the primary that sent the greeting.
    void on_synchronized();
    // Control records of the stream (voter_group.h).
    void on_list(const VoterList& list);
    void on_status(const GroupStatus& status);

  private:
    void adopt_group(std::string group);

    const VoterGroup& voters_;
    const VoterGroup::Member& node_;
    Replicas& replicas_;
    const History& history_;
    const VoterRules& rules_;
    Watermarks watermarks_;
    Freshness freshness_;
    std::string group_;
    std::string offered_;  // the primary's group
    bool is_unsupported_ = false;
    bool has_heartbeats_ = false;
};

}  // namespace keel::repl
