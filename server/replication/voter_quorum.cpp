// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/voter_quorum.h"

#include "replication/node.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator.h"
#include "server/storage/command_stream.h"

namespace keel {

bool VoterQuorum::has_voters() const {
    const repl::VoterGroup& voters = deps_.replicator.node().voters();
    return voters.active() && voters.record().voters.formed;
}

std::uint64_t VoterQuorum::request_acks() {
    deps_.stream.hand_over();
    const std::uint64_t offset = deps_.replicator.node().history().offset();
    repl::Watermarks& watermarks = deps_.replicator.node().consistency().watermarks();
    const bool may_have_aof = watermarks.obstacle(ConsistencyLevel::strong) != repl::Watermarks::Obstacle::no_aof;
    static_cast<void>(
        watermarks.need_for_write(may_have_aof ? ConsistencyLevel::strong : ConsistencyLevel::quorum, offset));
    watermarks.flush();
    return offset;
}

bool VoterQuorum::majority_has(std::uint64_t offset) const {
    using Obstacle = repl::Watermarks::Obstacle;
    if (!has_voters()) return true;
    repl::Watermarks& watermarks = deps_.replicator.node().consistency().watermarks();
    watermarks.flush();  // counts the acknowledgements of this iteration
    const Obstacle obstacle = watermarks.obstacle(ConsistencyLevel::strong);
    const bool needs_disk = obstacle == Obstacle::none || obstacle == Obstacle::no_majority;
    return (needs_disk ? watermarks.committed().disk : watermarks.committed().memory) >= offset;
}

}  // namespace keel
