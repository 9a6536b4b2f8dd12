// SPDX-License-Identifier: BSD-3-Clause
//
// A request from one voter to another, which is the argument of REPLCONF keel-voter:
//
//     <verb> <epoch> <addressee's id> <sender's id>,<port>,<host> <voter list>
//
// A release that does not know the verb replies with an error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "replication/voters.h"

namespace keel::repl {

struct VoterRequest {
    enum class Kind : std::uint8_t {
        vote,
        pre_vote,        // in the epoch of a vote that was cast, the heartbeat of its candidate
        rejoin,          // the sender leads this epoch, and has no link from this voter
        elected,         // the sender has just won this epoch
        higher_epoch,    // the sender has voted in an epoch above the primary's, which has no primary
        transfer_probe,  // FAILOVER: can this voter take over?
        transfer,        // FAILOVER: start an election
        health,          // see voter_probes.h
        departure,       // the sender has discarded its voter id, which had voted in this epoch at most
        yield,           // the sender is the candidate of this epoch, but this voter can serve sooner
        resign,          // cluster mode: the sender leads this epoch, and its disk has failed
    };

    Kind kind = Kind::vote;
    std::uint64_t epoch = 0;
    std::string voter;  // the addressee: another server may have its address now
    Voter sender;       // without a host: that of the connection
    VoterList voters;

    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<VoterRequest> parse(Bytes text);
};

}  // namespace keel::repl
