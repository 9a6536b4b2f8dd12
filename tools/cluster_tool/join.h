// SPDX-License-Identifier: BSD-3-Clause
//
// The steps that `create` and `add` share: inspecting new nodes, introducing them, and attaching replicas.
#pragma once

#include <string>
#include <vector>

#include "tools/cluster_tool/cluster.h"

namespace keel::cluster_tool {

// A node that was named on the command line, as it was before any change.
struct Candidate {
    Peer* peer;
    client::View view;
    bool has_keys;

    [[nodiscard]] const std::string& id() const { return view.self().id; }
};

// Fails if a node is unreachable or not in cluster mode, or if two have the same ID.
[[nodiscard]] Result<std::vector<Candidate>> inspect_nodes(Cluster& cluster, const std::vector<std::string>& addresses);

// Fails if the candidate knows a node that is neither another candidate nor a member.
[[nodiscard]] Status check_not_elsewhere(const Candidate& candidate, const std::vector<Candidate>& all,
                                         const Cluster& cluster);

// `consistency-voters`; 0 if the node has no profile and refuses CONFIG GET.
[[nodiscard]] Result<std::size_t> configured_voters(Peer& peer);

// The size of the voter group that a primary is still forming; 0 if there is none, or if the size is unknown.
[[nodiscard]] Result<std::size_t> awaited_voters(Peer& primary);

// Sends CLUSTER MEET until each pair of these nodes has a bus link in both directions.
[[nodiscard]] Status meet(const std::vector<Peer*>& peers, double timeout_s);

// The ID of its primary, by the ID of a replica.
using Attachments = std::map<std::string, std::string>;

// Sends CLUSTER REPLICATE where it is needed, and waits until the replicas have completed their first sync.
[[nodiscard]] Status attach_replicas(Cluster& cluster, const Attachments& attachments);

}  // namespace keel::cluster_tool
