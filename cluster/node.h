// SPDX-License-Identifier: BSD-3-Clause
//
// What one node knows of another, or of itself.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/slot_set.h"

namespace keel::cluster {

// A connection, as the host numbers them; 0: none.
using LinkId = std::uint64_t;

struct Endpoint {
    std::string ip;
    std::uint16_t port = 0;  // for clients; 0: there is none
    std::uint16_t tls_port = 0;
    std::uint16_t bus_port = 0;

    bool operator==(const Endpoint&) const = default;
};

struct Node {
    std::string id;
    std::string shard;  // a primary and its replicas share it
    Endpoint at;
    std::string host_name;
    std::string label;  // for people, in logs
    std::string client_ipv4;
    std::string client_ipv6;
    std::uint16_t client_port = 0;  // announced to clients instead of at.port; 0: none
    std::uint16_t client_tls_port = 0;

    bool is_self = false;
    bool is_replica = false;
    Node* primary = nullptr;  // of a replica; null: unknown
    std::vector<Node*> replicas;
    std::uint64_t epoch = 0;  // in which it got its slots
    SlotSet slots;
    unsigned slot_count = 0;

    bool in_handshake = false;    // its id is made up until it answers
    bool wants_meeting = false;   // it has to learn of this node
    bool was_forgotten = false;   // meeting it ended a ban
    bool has_no_address = false;  // another node answered there
    bool may_not_stand = false;   // it says that it never takes over
    bool is_suspect = false;      // it does not answer this node,
    bool has_failed = false;      //   nor a majority
    bool had_replicas = false;    // so it ought to have some
    bool reads_extensions = false;
    bool reads_client_addresses = false;  // keel and Valkey; Redis 8 takes the same extension for another thing
    bool is_keel = false;

    // By the steady clock; 0: never.
    std::int64_t known_us = 0;
    std::int64_t met_us = 0;       // by CLUSTER MEET, here or there
    std::int64_t asked_us = 0;     // the first question that has no answer; 0: all have one
    std::int64_t repeated_us = 0;  //   ... and the last
    std::int64_t answered_us = 0;
    std::int64_t heard_us = 0;
    std::int64_t called_us = 0;  // it said something on a connection of its own
    std::int64_t failed_us = 0;
    std::int64_t voted_us = 0;  // this node voted for one of its replicas
    std::int64_t orphaned_us = 0;
    std::int64_t told_us = 0;                      // of a failed node that it took for alive
    std::map<std::string, std::int64_t> accusers;  // ids of primaries that can't reach it, and when they said so
    std::uint64_t offset = 0;                      // of its data in the replication stream
    std::uint64_t named_epoch = 0;                 // as a replica: what it last said of its primary
    SlotSet named_slots;

    LinkId link = 0;             // that this node opened
    LinkId inbound = 0;          // that it opened
    std::int64_t linked_us = 0;  // since then
    std::int64_t retry_us = 0;   // not before
    int failures = 0;            // to connect, since it last answered
    bool is_by_name = false;     // the host looks for it by its host name, not by its address

    // Primaries with slots decide for the cluster.
    [[nodiscard]] bool votes() const { return !is_replica && slot_count > 0; }
    [[nodiscard]] bool is_up() const { return !is_suspect && !has_failed; }
    [[nodiscard]] const std::string& target() const { return is_by_name ? host_name : at.ip; }
    // For logs.
    [[nodiscard]] std::string text() const { return label.empty() ? id : id + " (" + label + ")"; }
    [[nodiscard]] std::uint16_t port_for_clients(bool tls) const {
        if (tls) return client_tls_port != 0 ? client_tls_port : at.tls_port;
        return client_port != 0 ? client_port : at.port;
    }
};

}  // namespace keel::cluster
