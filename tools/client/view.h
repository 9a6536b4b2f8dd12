// SPDX-License-Identifier: BSD-3-Clause
//
// One node's view of the cluster: its reply to CLUSTER NODES.
//
//     ID IP:PORT@BUS-PORT[,HOSTNAME] FLAGS PRIMARY-ID PING-SENT PONG-RECEIVED EPOCH LINK-STATE SLOTS...
//
// Invariant: a View has the line of the node itself, and none of a node in handshake, whose ID is provisional.
#pragma once

#include <string>
#include <vector>

#include "tools/client/address.h"
#include "tools/client/slots.h"

namespace keel::client {

struct NodeLine {
    std::string id;
    Address address;  // the host is empty if the node does not know it
    std::uint16_t bus_port = 0;
    std::string hostname;
    std::string primary;  // of a replica; empty if unknown
    bool is_replica = false;
    bool is_failed = false;     // FAIL
    bool is_suspected = false;  // PFAIL
    bool is_connected = false;
    Slots slots;
    Slots open_slots;                            // in a key-by-key migration; only on the node's own line
    std::vector<std::string> migration_targets;  // for each of those that is MIGRATING, the other node's ID
};

struct View {
    std::vector<NodeLine> nodes;
    std::size_t self_index = 0;

    [[nodiscard]] const NodeLine& self() const { return nodes[self_index]; }
    [[nodiscard]] const NodeLine* find(Bytes id) const;
    [[nodiscard]] Slots assigned_slots() const;
};

[[nodiscard]] Result<View> parse_view(Bytes text);

}  // namespace keel::client
