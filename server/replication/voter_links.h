// SPDX-License-Identifier: BSD-3-Clause
//
// Connections to the other voters of a group, for the questions of a server that wants to lead (replication/voter_group.h):
//
//     AUTH ... | REPLCONF keel-voter <question> ──> voter
//                          <answer, in its own time> ──
//
// One connection for each voter, closed when nothing was asked for a while. A voter that does not answer is asked a few times, and
// then over a new connection.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "datatypes/command/release.h"
#include "replication/voter_messages.h"

namespace keel {

class Dialer;
class OlderVoters;
class OutgoingLink;
struct Replication;
namespace repl {
class GroupSearch;
class VoterGroup;
}  // namespace repl

class VoterLinks {
  public:
    VoterLinks(Dialer& dialer, const Replication& settings);
    ~VoterLinks();
    VoterLinks(const VoterLinks&) = delete;
    VoterLinks& operator=(const VoterLinks&) = delete;

    void ask(const repl::Voter& voter, const repl::VoterRequest& request, std::int64_t now_us);
    // A peer has a connection of its own, as it is known only by its address (replication/peer_table.h).
    void ask_peer(const repl::Address& peer, Bytes question, std::int64_t now_us);
    // Once a turn: passes answers on.
    void read_answers(repl::VoterGroup& group, repl::GroupSearch& search, OlderVoters& older);
    // Several times a second.
    void close_idle(std::int64_t now_us);

  private:
    struct Connection {
        repl::Address address;
        std::unique_ptr<OutgoingLink> link;
        int skipped = 0;  // replies that are no answers, and have still to come
        int unanswered = 0;
        std::int64_t asked_us = 0;
        Release release = Release::v0_1;  // announced before a vote
        bool is_peer = false;
        std::int64_t opened_us = 0;
    };

    void send(Connection& connection, const repl::Address& address, Bytes question, std::int64_t now_us);

    Dialer& dialer_;
    const Replication& settings_;
    std::map<std::string, Connection> connections_;  // by voter id, or by the address of a peer
};

}  // namespace keel
