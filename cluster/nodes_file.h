// SPDX-License-Identifier: BSD-3-Clause
//
// nodes.conf, as Redis and Valkey write and read it: a line for each node, then the epochs.
//
//     <id> <ip>:<port>@<bus port>,<host name>,<name>=<value>... <flags> <primary or -> <ping sent> <pong received> <epoch> <link> <slots...>
//     vars currentEpoch 6 lastVoteEpoch 0 [keelForeignData 1]
//          [keelGroup.<id> <digest> keelGroupVersion.<id> <version>]...       (on the same line)
//
// CLUSTER NODES shows the same lines without the `name=value` fields, and without the comma if there is no host name.
//
// Invariants:
//   1. keel writes no field of its own: the peers refuse to start with one that they do not know. They skip an
//      unknown variable.
//   2. An invalid line is rejected with its number and the reason. An unknown field or flag is ignored with a warning.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/nodes.h"
#include "protocol/base/result.h"

namespace keel::cluster {

struct SavedNode {
    std::string id;
    std::string shard;
    Endpoint at;
    std::string host_name;
    std::string label;
    std::string primary;
    std::uint64_t epoch = 0;
    bool is_self = false;
    bool is_replica = false;
    bool is_fail = false;
    bool has_no_address = false;
    bool no_failover = false;
    SlotSet slots;
    AnnouncedGroup voter_group;
};

struct SavedNodes {
    std::vector<SavedNode> nodes;
    struct Move {
        unsigned slot;
        std::string node;
        bool arrives;
    };
    std::vector<Move> moves;
    std::uint64_t current_epoch = 0;
    std::uint64_t last_vote_epoch = 0;
    bool has_foreign_data = false;   // ShardCopy::is_foreign()
    std::vector<std::string> notes;  // warnings about ignored fields
};

// `tls`: the default client port is the TLS port.
[[nodiscard]] Result<SavedNodes> read_nodes(Bytes text, bool tls);

// How a node's line is written.
struct LineStyle {
    bool for_file = false;
    bool tls = false;                  // the default client port is the TLS port
    std::int64_t unix_ms_at_zero = 0;  // Unix time when the steady clock was 0
    std::string ip;                    // replaces the node's address unless empty
};
[[nodiscard]] std::string line_of(const Nodes& nodes, const Node& node, const LineStyle& style);
// The end of the `vars` line.
[[nodiscard]] std::string voter_group_variables(const Nodes& nodes);

}  // namespace keel::cluster
