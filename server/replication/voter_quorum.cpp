// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/voter_quorum.h"

#include <utility>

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
    if (!deps_.replicator.is_offset_frozen()) deps_.replicator.ask_for_acks();
    return offset;
}

bool VoterQuorum::majority_has(std::uint64_t offset) const {
    const repl::Node& node = deps_.replicator.node();
    return !has_voters() ||
           std::cmp_greater_equal(node.count_acked(offset, false) + 1, node.voters().record().voters.majority());
}

}  // namespace keel
