// SPDX-License-Identifier: BSD-3-Clause
//
// A running cluster, discovered from one of its nodes: the members, and each member's own view.
//
// The list of members and their slots come from the reference view, which is the seed node's as long as that answers. A
// member that the tool cannot reach has an error instead of a view. It takes no part in the agreement, so that dead
// nodes do not block a command.
//
// Invariant: refresh() and the waits invalidate all references to Members. Peers stay valid.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tools/cluster_tool/peer.h"
#include "tools/cluster_tool/plan_file.h"
#include "tools/cluster_tool/waiting.h"

namespace keel::cluster_tool {

struct Member : client::NodeLine {
    Peer* peer = nullptr;
    client::View view;  // empty if it is unreachable
    std::string error;  // why it is

    [[nodiscard]] bool is_reachable() const { return error.empty(); }
    [[nodiscard]] std::string name() const { return address.host.empty() ? id : address.text(); }
};

class Cluster {
  public:
    Cluster(const client::Connector& connector, const client::Address& seed, double timeout_s)
        : connector_(connector), seed_(&peer_at(seed)), timeout_s_(timeout_s) {}

    // Reads the views of all members. Fails only if no node answers.
    [[nodiscard]] Status refresh();
    // From now on, the node is not a member, and what the views say about it is ignored.
    void exclude(const std::string& id) { excluded_.insert(id); }

    // Ordered by address.
    [[nodiscard]] const std::vector<Member>& members() const { return members_; }
    [[nodiscard]] const Member* find(Bytes id) const;
    // The member, or an error if it has left or is unreachable.
    [[nodiscard]] Result<const Member*> reachable(Bytes id) const;
    // The ID of the node that an address, an ID or a prefix of at least 8 characters names in any view; "" if none.
    [[nodiscard]] Result<std::string> identify(const std::string& name) const;
    [[nodiscard]] std::string name_of(Bytes id) const;
    [[nodiscard]] SlotMap slot_map() const;
    [[nodiscard]] client::Slots unassigned_slots() const;
    [[nodiscard]] Peer& peer_at(const client::Address& address);
    [[nodiscard]] double timeout_s() const { return timeout_s_; }

    // The first difference between the views about the reachable members; "" if there is none.
    [[nodiscard]] std::string disagreement() const;
    // Refreshes until nothing is pending and the views agree.
    [[nodiscard]] Status wait_until(Bytes what, const Pending& pending);
    [[nodiscard]] Status wait_for_agreement();

  private:
    Result<client::View> read_reference_view();
    Member load_member(const client::NodeLine& line);

    const client::Connector& connector_;
    std::map<std::string, Peer> peers_;  // by address
    Peer* seed_;
    std::string seed_id_;
    double timeout_s_;
    std::vector<Member> members_;
    std::set<std::string> excluded_;
};

}  // namespace keel::cluster_tool
