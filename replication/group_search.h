// SPDX-License-Identifier: BSD-3-Clause
//
// How a server with `consistency-peers` and without a voter list finds its group, or founds it.
//
//     searching ─┬─ a peer is, or names, the primary ─────────────> replica ─ the first list ─> voter
//         ^      `─ all peers are searching, and it is their founder ─> founder ─ all have synchronized ─> primary
//         `───────────────── a peer is primary too, or has data while this server has none ─'
//
// The founder is the first listed peer whose data includes that of all others. If there is none, the operator chooses one
// with REPLICAOF NO ONE.
//
// A voter without a primary also learns the new addresses of other voters from its peers, or in cluster mode from the
// replicas of its shard.
//
// Invariants:
//   1. A peer that does not answer never counts as searching, so a server that returns empty founds no second group.
//   2. A founder accepts no writes until all peers are its replicas. So answers that were outdated lose no write.
//   3. A server with data never replicates from an empty primary, unless that leads a formed group.
//   4. A primary that its operator has chosen keeps its role and its data. It refuses writes while a peer leads a group.
//   5. A server never joins by the word of a peer with another list, so a mistyped entry does not replace its data.
//
// Not here: elections (election.h), and changes of the list of a formed group (membership.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "replication/node.h"

namespace keel::repl {

class GroupSearch {
  public:
    class Host {
      public:
        virtual ~Host() = default;
        // on_answer() may follow.
        virtual void ask_peer(const Address& peer, const std::string& question) = 0;
        // Stores it as Replication::own_peer.
        virtual void set_own_entry(const Address& entry) = 0;
        // Like REPLICAOF.
        virtual void join_primary(const Address& primary) = 0;
        // Node::follow() without an address
        virtual void await_group() = 0;
        // Node::lead()
        virtual void found_group() = 0;
        [[nodiscard]] virtual bool holds_data() const = 0;
        [[nodiscard]] virtual std::int32_t listening_port() const = 0;
        // Cluster mode: the other replicas of this node's primary.
        [[nodiscard]] virtual std::vector<Address> shard_replicas() const { return {}; }
    };

    GroupSearch(Host& host, Node& node, const SettingsView& settings, const Clock& clock, const VoterRules& rules)
        : host_(host), node_(node), settings_(settings), clock_(clock), rules_(rules) {}

    // Once the voter file is read, and before the first handshake.
    void find_own_entry();
    // A server with such settings and files starts with Host::await_group().
    [[nodiscard]] bool is_needed() const;
    // Several times a second.
    void tick();
    [[nodiscard]] std::string answer(std::int64_t asked_us) const;
    void on_answer(const Address& peer, Bytes line);

    // REPLICAOF NO ONE. Fails if this server would become a second primary.
    [[nodiscard]] Status choose_as_primary();
    [[nodiscard]] bool is_searching() const { return is_needed() && role() == PeerState::Role::searching; }
    // Null if this class has no objection.
    [[nodiscard]] const ErrorText* refusal_of_writes() const;
    // Why the group cannot form, or what is wrong with the list; empty: nothing.
    [[nodiscard]] std::string obstacle() const;

  private:
    using Role = PeerState::Role;

    [[nodiscard]] const PeerTable& table() const { return node_.voters().peers(); }
    [[nodiscard]] Role role() const;
    [[nodiscard]] PeerState own_state() const;
    // The entry, other than its own, whose current answer passes the test. Of several, that of the highest epoch.
    template <typename Test>
    [[nodiscard]] const PeerTable::Entry* find_peer(Test test) const;
    [[nodiscard]] bool may_join(const PeerState& peer) const;
    [[nodiscard]] std::optional<Address> find_formed_group() const;
    [[nodiscard]] std::optional<Address> find_forming_group() const;
    // The founder's entry, or why there is none.
    [[nodiscard]] Result<Address> find_founder() const;
    void ask_peers();
    void ask_shard_replicas();
    void act();
    void act_as_primary();
    void join(const Address& primary);

    Host& host_;
    Node& node_;
    const SettingsView& settings_;
    const Clock& clock_;
    const VoterRules& rules_;
    std::int64_t asked_us_ = 0;
    std::int64_t asked_shard_us_ = 0;
    std::int64_t logged_us_ = 0;
    std::string logged_;
    Address joined_;
    bool is_founder_ = false;
    bool is_chosen_ = false;
};

}  // namespace keel::repl
