// SPDX-License-Identifier: BSD-3-Clause
//
// The primary's periodic check that each voter could take part in an election.
//
// Acknowledgements do not show that: they use the connection that the voter opened, whereas a candidate connects to the
// voter's listed address and authenticates with `masterauth`. A probe takes that path, and its reply has the
// voter's ConfiguredVoters, VoterFileState and VoterHealth. Older releases send only the last, or an error.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "protocol/base/clock.h"
#include "replication/voter_messages.h"

namespace keel::repl {

class VoterProbes {
  public:
    explicit VoterProbes(const Clock& clock) : clock_(clock) {}

    // Returns true if the caller must send a probe now. `session` identifies the voter's replication connection.
    [[nodiscard]] bool begin_probe(const Voter& voter, std::uint64_t session);
    void on_answer(const std::string& voter, const VoterAnswer& answer);
    // Forgets the servers that are not in the list.
    void retain(const VoterList& list);
    [[nodiscard]] VoterHealth health(const Voter& voter) const;
    // Other disk errors, such as a failed snapshot, do not keep a voter from recording a list.
    [[nodiscard]] bool has_failed_voter_file(const Voter& voter) const;
    // The voter's `consistency-voters`; 0: not known.
    [[nodiscard]] std::uint64_t configured_voters(const Voter& voter) const;

  private:
    struct Probe {
        Address address;
        std::uint64_t session = 0;
        std::int64_t next_us = 0;
        std::int64_t answered_us = 0;
        VoterHealth health = VoterHealth::unreachable;
        std::uint64_t configured_voters = 0;
        bool has_failed_file = false;
    };

    const Clock& clock_;
    std::map<std::string, Probe> probes_;  // by voter id
};

}  // namespace keel::repl
