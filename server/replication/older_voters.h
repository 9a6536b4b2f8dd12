// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the writes that version 0.1.0 cannot apply out of the stream while a voter runs it. That voter would stop
// replicating, and a primary that loses its majority this way cannot even delete the key again.
//
// Later releases send `capa keel-search` in the replication handshake, and kVoteCapability before a vote. A primary has
// one or the other from a majority before its first write, so it knows if that majority includes an older voter.
//
// Invariants:
//   1. A voter that disconnects still counts as older.
//   2. Evidence from before the primary's epoch does not count: the voter may have been upgraded since.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

namespace keel {

class Footprint;
class Replicator;
namespace repl {
class Node;
struct Voter;
}  // namespace repl

// Elections of all releases ignore this line, as it has no valid offsets.
inline constexpr Bytes kVoteCapability = "+SYNCED keel-search";

class OlderVoters {
  public:
    explicit OlderVoters(const repl::Node& node) : node_(node) {}

    void note_release(const std::string& voter, bool is_older);
    // Call after a PSYNC, and after a change of the voter list.
    void read_handshakes();
    void clear() { epochs_.clear(); }
    [[nodiscard]] bool empty() const { return epochs_.empty(); }
    // A member of this primary's voter list that runs 0.1.0, or null.
    [[nodiscard]] const repl::Voter* find() const;

  private:
    const repl::Node& node_;
    std::map<std::string, std::uint64_t> epochs_;  // by voter id: when it was last seen to run 0.1.0
};

// Fails if an older voter could not apply a step of the request.
[[nodiscard]] Status check_older_voters(const Replicator& replicator, Footprint& footprint);

}  // namespace keel
