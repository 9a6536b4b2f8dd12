// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the writes that an older release cannot apply out of the stream while a voter runs it. That voter would stop
// replicating, and a primary that loses its majority this way cannot even delete the key again.
//
// A node announces its release (datatypes/command/release.h) in the replication handshake, and before a vote. A primary
// has one or the other from a majority before its first write, so it knows if that majority includes an older voter.
//
// Invariants:
//   1. A voter that disconnects still counts as older.
//   2. Evidence from before the primary's epoch does not count: the voter may have been upgraded since.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "datatypes/command/release.h"
#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

namespace keel {

class Footprint;
class Replicator;
namespace repl {
class Node;
}

// The lines that precede a vote, with their line ends. Elections of all releases ignore them: they have no offsets.
[[nodiscard]] std::string vote_announcement();
// What one of those lines announces. Nothing for any other line.
[[nodiscard]] std::optional<Release> parse_vote_announcement(Bytes line);

struct OlderVoter {
    std::string id;
    Release release;
    std::uint64_t epoch;  // when it was last seen to run that release
};

class OlderVoters {
  public:
    explicit OlderVoters(const repl::Node& node) : node_(node) {}

    void note_release(const std::string& voter, Release release);
    // Call after a PSYNC, and after a change of the voter list.
    void read_handshakes();
    void clear() { seen_.clear(); }
    [[nodiscard]] bool empty() const { return seen_.empty(); }
    // A member of this primary's voter list whose release is below `needed`, or null.
    [[nodiscard]] const OlderVoter* find(Release needed) const;

  private:
    const repl::Node& node_;
    std::map<std::string, OlderVoter> seen_;  // by id
};

// Fails if an older voter could not apply a step of the request.
[[nodiscard]] Status check_older_voters(const Replicator& replicator, Footprint& footprint);

}  // namespace keel
