// SPDX-License-Identifier: BSD-3-Clause
//
// This node as a part of its cluster: who the others are, which of them answer, who owns which slot, and how a replica takes
// over. The messages and their meaning are those of Redis and Valkey, so that all of them form one cluster.
//
//     pings, each T/4 ─> no answer for T ─> suspect ─ a majority of primaries agrees ─> failed ─> its replicas ask for votes
//
//     a replica:  none ─ its primary has failed, or an operator wants it ─> waits ─> asks ─ a majority votes ─> leads ─> none
//                   ^                                                         │        │ `─ in time it does not: again       │
//                   `───────────────── the primary is back ───────────────────┴────────┘            it owns the slots now <──┘
//
// T is `cluster-node-timeout`. With more than 100 nodes there are half as many pings.
//
// Invariants:
//   1. A slot changes its owner only to a node with a greater epoch. In one epoch, one replica of a shard is elected at most.
//   2. A vote is on the disk before it is told, and there is one in an epoch. A candidate has given its own to itself.
//   3. A replica without its primary's data does not stand for election.
//   4. This node accuses nobody for the time in which it stood still itself.
//   5. Times are those of the steady clock.
//
// Not here: sockets, files, commands (server/cluster); which node answers a request (routing.h).
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "cluster/host.h"
#include "cluster/message.h"
#include "cluster/nodes.h"
#include "cluster/nodes_file.h"
#include "conf/settings/cluster.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"

namespace keel::cluster {

class ThisNode {
  public:
    // A node that was never part of a cluster; restore() gives it the past.
    ThisNode(Host& host, const keel::Cluster& settings, const Clock& clock, Random& random);

    // ---- The start

    void restore(const SavedNodes& saved);
    // The data is loaded: takes up its role, and looks for the others.
    void begin();

    // ---- What is known

    [[nodiscard]] const Nodes& nodes() const { return nodes_; }
    [[nodiscard]] bool is_up() const { return is_up_; }
    // Why not, in words; and why this replica does not take over from a primary that has failed. Empty: no reason.
    [[nodiscard]] const std::string& why_down() const { return why_down_; }
    [[nodiscard]] const std::string& why_not_standing() const { return why_not_standing_; }
    // This node answers every request for the slot: it owns it, moves none of its keys, and the cluster is up.
    [[nodiscard]] bool serves(unsigned slot) const { return served_.test(slot); }
    // It was primary, and begins without data: a replica that has some should take over. Until then this node is silent, and the
    // host lets no replica copy from it.
    [[nodiscard]] bool is_silent() const { return silent_until_us_ != 0; }
    // As a replica: its primary has answered where it is looked for. Another node there would have other data.
    [[nodiscard]] bool finds_primary() const;
    [[nodiscard]] std::uint64_t current_epoch() const { return current_epoch_; }
    [[nodiscard]] std::string file_text() const;
    [[nodiscard]] std::size_t accusers(const Node& node) const;
    // A replica knows this node's slots and epoch as they are now, and would take over with them; also if there is no replica.
    [[nodiscard]] bool is_backed_up() const;
    struct Counters {
        std::array<std::uint64_t, kKinds> sent{};
        std::array<std::uint64_t, kKinds> received{};
        std::uint64_t bytes_sent = 0;
        std::uint64_t bytes_received = 0;
        std::uint64_t refused = 0;  // messages that were damaged, or of nobody known
    };
    [[nodiscard]] const Counters& counters() const { return counters_; }
    [[nodiscard]] std::int64_t unix_ms(std::int64_t steady_us) const;

    // ---- Time and connections

    static constexpr std::int64_t kTickUs = 100'000;
    void tick();
    [[nodiscard]] std::int64_t ticked_us() const { return ticked_us_; }

    void on_accepted(LinkId link, const std::string& remote_ip, const std::string& local_ip);
    // `remote_ip`: where a name led.
    void on_connected(LinkId link, const std::string& local_ip, const std::string& remote_ip = {});
    void on_lost(LinkId link);
    // False: the connection is of no use, and the host closes it.
    [[nodiscard]] bool on_packet(LinkId link, Bytes packet);
    // Answers a ping, and changes nothing.
    void answer_while_busy(LinkId link);
    // Whether the other end is known to belong to the cluster.
    [[nodiscard]] bool is_known(LinkId link) const;

    // ---- What operators and clients ask for (this_node_orders.cpp)

    void meet(const Endpoint& at);
    Status forget(Bytes id);
    Status replicate(Bytes id, bool has_keys);
    enum class FailoverKind : std::uint8_t { agreed, forced, takeover };
    Status fail_over(FailoverKind kind);
    // The slots are nobody's, or somebody's if they are to be released.
    void add_slots(const SlotSet& slots);
    void release_slots(const SlotSet& slots);
    struct SlotOrder {
        enum class What : std::uint8_t { leaves, arrives, is_stable, belongs } what = What::is_stable;
        unsigned slot = 0;
        std::string node;
    };
    [[nodiscard]] Status check(const SlotOrder& order) const;
    void carry_out(const SlotOrder& order);
    // True: it has a new epoch. False: it had the greatest.
    bool bump_epoch();
    Status set_epoch(std::int64_t epoch);
    void reset(bool hard);
    // To all nodes, or to those of this shard.
    void publish(Bytes channel, Bytes text, bool to_shard);
    // What the settings say of this node. Without an announced address it is the one that others connect to.
    void set_own(const Endpoint& at, const std::string& announced_ip, const std::string& host_name,
                 const std::string& label, bool may_not_stand);
    // Addresses for clients, if they are others than those for nodes.
    void set_client_addresses(const std::string& ipv4, const std::string& ipv6);

  private:
    struct Link {
        Node* node = nullptr;  // null: nobody known
        bool is_inbound = false;
        bool is_open = false;
        std::string remote_ip;
        std::string local_ip;
        std::int64_t named_us = 0;  // since then `node` is known
    };
    struct Election {
        enum class State : std::uint8_t { none, waits, asks, leads } state = State::none;
        std::int64_t begun_us = 0;
        std::int64_t asked_us = 0;
        std::uint64_t epoch = 0;
        std::set<std::string> votes;
        int tries = 0;  // before
    };
    struct Handover {               // that an operator wants
        std::int64_t until_us = 0;  // 0: none
        bool is_forced = false;
        std::int64_t asked_us = 0;            // the primary was told to hold writes back
        std::optional<std::uint64_t> offset;  // of the primary, whose writes stand still
        std::string replica;                  // as primary: which one takes over
    };
    struct Ban {
        std::int64_t until_us = 0;
        bool is_told = false;  // others are to forget the node, too
    };
    struct Vote {
        std::string candidate;
        std::uint64_t epoch = 0;
        std::uint64_t save = 0;
        bool is_told = false;
    };

    [[nodiscard]] std::int64_t timeout_us() const { return settings_.node_timeout_ms * 1000; }
    [[nodiscard]] std::string new_id();
    // This node votes for no other in it.
    [[nodiscard]] std::uint64_t new_epoch() { return vote_epoch_ = ++current_epoch_; }
    [[nodiscard]] std::vector<Node*> others() const;
    void changed();
    void look_at_state();
    void find_served();
    [[nodiscard]] std::string reason_to_be_down(std::int64_t now);
    [[nodiscard]] bool replica_may_have_data() const;
    void fall_silent_without_data(std::int64_t now);
    void end_silence();

    // this_node_links.cpp
    void forgive_pause(std::int64_t now);
    void ask_anew(std::int64_t now);
    void keep_link(Node& node, std::int64_t now);
    void ask(Node& node, std::int64_t now);
    [[nodiscard]] bool has_lost_this(const Node& node, std::int64_t now) const;
    void ask_oldest(std::int64_t now);
    void drop(Node& node);
    void unlink(Node& node);
    static void note_failure(Node& node, std::int64_t now);
    [[nodiscard]] Message new_message(Kind kind) const;
    void add_gossip(Message& message, const Node* to);
    [[nodiscard]] About about(const Node& node) const;
    void send(LinkId link, const Message& message);
    void send_ping(LinkId link, Kind kind, const Node* to);
    [[nodiscard]] std::uint64_t seconds_left(const Ban& ban) const;
    void send_to(Node& node, const Message& message) {
        if (node.link != 0 && links_.at(node.link).is_open) send(node.link, message);
    }
    enum class Audience : std::uint8_t { all, voters, shard };
    void tell(Audience audience);
    [[nodiscard]] Endpoint endpoint(const std::string& ip, std::uint16_t port, std::uint16_t other,
                                    std::uint16_t bus) const;

    // this_node_messages.cpp
    [[nodiscard]] bool take_packet(LinkId id, Bytes packet);
    [[nodiscard]] bool note_caller(LinkId id, Link& link, Node& sender, const Message& message, std::int64_t now);
    void refuse(const Link& link, Bytes why, std::int64_t now);
    void warn_of_copy(const std::string& what, std::int64_t now);
    void note_sender(Node& sender, const Message& message, std::int64_t now);
    void answer_stranger(LinkId link, const Message& ping);
    void note_own_address(const Link& link, Kind kind);
    void greet(const Link& link, const Message& message);
    [[nodiscard]] bool finish_handshake(Link& link, const Message& message, std::int64_t now);
    void note_answer(Node& node, std::int64_t now);
    void hear_state(Node& sender, const Link& link, const Message& message, std::int64_t now);
    void hear_role(Node& sender, const Message& message, std::int64_t now);
    void hear_slots(Node& sender, const Message& message);
    void hear_gossip(Node& sender, const Message& message, std::int64_t now);
    void hear_extensions(Node& sender, const Message& message, std::int64_t now);
    void ban_unknown(const std::string& id, std::int64_t until_us);
    void hear_verdict(const Node& sender, const Message& message, std::int64_t now);
    void hear_update(const Message& message, std::int64_t now);
    void tell_of_owner(Node& to, const Node& owner);
    void learn_of(const About& about, std::int64_t now);
    void move_to(Node& node, const Endpoint& at);
    void note_place(Node& node, const Endpoint& at);

    // this_node_slots.cpp
    void claim(Node& node, std::uint64_t epoch, const SlotSet& slots);
    void assign(unsigned slot, Node* node) {
        nodes_.assign(slot, node);
        unclaimed_.clear(slot);
    }
    void follow_moves(unsigned slot, Node& taker);
    void settle_arrivals(Node& former, const SlotSet& slots);
    void settle_collision(const Node& sender);
    void become_replica_of(Node& primary);

    // this_node_failover.cpp
    void suspect(std::int64_t now);
    void agree(Node& node, std::int64_t now);
    void absolve(Node& node, std::int64_t now);
    void look_at_election(std::int64_t now);
    [[nodiscard]] std::string reason_not_to_stand() const;
    [[nodiscard]] std::int64_t rank() const;
    [[nodiscard]] std::int64_t failed_before() const;
    [[nodiscard]] bool is_in_vain(std::int64_t now) const;
    void ask_for_votes(std::int64_t now);
    void take_over(std::uint64_t epoch);
    void take_slots(const SlotSet& slots, std::uint64_t epoch);
    bool resume_role(const SlotSet& known, std::uint64_t epoch, std::int64_t now);
    void hear_vote_request(Node& candidate, const Message& message, std::int64_t now);
    void tell_vote();
    void hear_vote(const Node& voter, const Message& message);
    [[nodiscard]] bool is_caught_up() const;
    void hear_hold(Node& replica, std::int64_t now);
    void look_at_handover(std::int64_t now);
    void end_handover();
    void find_lost_primary();
    void follow_directly();
    void look_for_orphans(std::int64_t now);

    Host& host_;
    const keel::Cluster& settings_;
    const Clock& clock_;
    Random& random_;
    Nodes nodes_;
    std::unordered_map<LinkId, Link> links_;
    std::map<std::string, Ban, std::less<>> bans_;
    Counters counters_;

    std::uint64_t current_epoch_ = 0;
    std::uint64_t vote_epoch_ = 0;
    std::optional<Vote> vote_;  // the last one
    std::string last_refusal_;
    SlotSet unclaimed_;  // their owner does not claim them any more
    SlotSet served_;
    bool is_up_ = false;
    std::string why_down_ = "it has just started";
    std::string why_not_standing_;
    std::string lost_primary_;  // of a replica whose primary has forgotten it
    bool had_part_ = false;     // in a cluster that was up: others may have replaced it since
    std::int64_t begun_us_ = 0;
    std::int64_t ticked_us_ = 0;
    std::int64_t pinged_one_us_ = 0;
    std::int64_t minority_us_ = 0;  // when it last was in one
    std::int64_t silent_until_us_ = 0;
    std::int64_t refused_us_ = 0;  // when that was last logged
    std::int64_t copy_us_ = 0;     // the same of two nodes with one id
    bool has_news_ = false;        // of a suspect
    std::string announced_ip_;
    Election election_;
    Handover handover_;
};

}  // namespace keel::cluster
