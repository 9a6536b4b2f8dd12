// SPDX-License-Identifier: BSD-3-Clause
//
// An entry of the node table: what this node knows about another node, or about itself.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/slot_set.h"

namespace keel::cluster {

// A bus connection, numbered by the host; 0: none.
using LinkId = std::uint64_t;

struct Endpoint {
    std::string ip;
    std::uint16_t port = 0;  // for clients; 0: none
    std::uint16_t tls_port = 0;
    std::uint16_t bus_port = 0;

    bool operator==(const Endpoint&) const = default;
};

// A node's voter group (voter_group_gossip.h).
struct AnnouncedGroup {
    std::uint64_t digest = 0;   // DataState::voter_group
    std::uint64_t version = 0;  // how often it has changed

    bool operator==(const AnnouncedGroup&) const = default;
};

struct Node {
    std::string id;
    std::string shard;  // shared by a primary and its replicas
    Endpoint at;
    std::string host_name;
    std::string label;  // `cluster-announce-human-nodename`
    std::string client_ipv4;
    std::string client_ipv6;
    std::uint16_t client_port = 0;  // announced to clients instead of at.port; 0: none
    std::uint16_t client_tls_port = 0;
    std::string zone;  // `availability-zone`. Not in nodes.conf, where Redis would refuse it

    bool is_self = false;
    bool is_replica = false;
    Node* primary = nullptr;  // of a replica; null: unknown
    std::vector<Node*> replicas;
    std::uint64_t epoch = 0;  // config epoch
    SlotSet slots;
    unsigned slot_count = 0;
    // Of the local replica's primary: slots that the ledger has reported, up to that replication offset. Older messages on
    // the bus lack them.
    SlotSet imported_slots;
    std::uint64_t imported_offset = 0;

    bool in_handshake = false;     // `id` is random until the first PONG
    bool needs_meet = false;       // it has not connected back since CLUSTER MEET
    bool is_meet_unsaved = false;  // all of its heartbeats since the handshake had Message::lacks_receiver
    bool was_forgotten = false;    // the handshake ended a ban
    bool has_no_address = false;   // another node replied at its address
    bool no_failover = false;      // `cluster-replica-no-failover`
    bool is_pfail = false;         // set with Nodes::set_pfail()
    bool is_fail = false;
    bool has_lost_data = false;  // it reported FAIL about itself
    bool had_replicas = false;   // a target for replica migration
    bool reads_extensions = false;
    bool reads_client_addresses = false;  // keel and Valkey; Redis 8 uses the same extension numbers differently
    bool is_keel = false;
    bool has_several_databases = false;  // known only of keel nodes
    std::uint64_t id_digest = 0;         // of its node table; 0: unknown
    std::uint64_t first_save = 0;        // Host::save() that adds it to nodes.conf; 0: it was loaded from there
    AnnouncedGroup voter_group;

    // profile_gossip.h
    static constexpr std::uint64_t kUnknownProfile = 1;
    std::string profile;
    std::uint64_t profile_digest = kUnknownProfile;
    std::uint64_t echoed_digest = 0;  // of the local node's profile, as this node knows it

    // By the steady clock; 0: never.
    std::int64_t created_us = 0;
    std::int64_t met_us = 0;        // by CLUSTER MEET on either node
    std::int64_t ping_sent_us = 0;  // the oldest PING without a PONG; 0: none
    std::int64_t last_ping_us = 0;
    std::int64_t ping_received_us = 0;
    std::int64_t pong_received_us = 0;
    std::int64_t data_received_us = 0;
    std::int64_t inbound_received_us = 0;  // on a link that the node opened
    std::int64_t fail_us = 0;
    std::int64_t fail_resent_us = 0;  // a FAIL message that the node had missed
    std::int64_t elected_us = 0;      // since when it reports a won election and an unfinished promotion
    std::int64_t orphaned_us = 0;
    std::map<std::string, std::int64_t> failure_reports;  // by the id of the reporting primary

    std::uint64_t offset = 0;          // replication offset
    std::uint64_t reported_epoch = 0;  // of a replica: its view of its primary's config epoch and slots
    SlotSet reported_slots;

    LinkId link = 0;            // outbound
    bool is_connected = false;  // `link` is established
    LinkId inbound = 0;
    std::int64_t link_created_us = 0;
    std::int64_t retry_us = 0;  // the earliest time to reconnect
    int failures = 0;           // failed connections since the last PONG
    bool is_by_name = false;    // the outbound link goes to `host_name`

    void note_link_failure(std::int64_t now) {
        constexpr std::int64_t kFirstRetryUs = 100'000;
        constexpr int kDoublings = 4;
        retry_us = now + (kFirstRetryUs << std::min(failures++, kDoublings));
        if (ping_sent_us == 0) ping_sent_us = now;
    }
    [[nodiscard]] bool is_voting_primary() const { return !is_replica && slot_count > 0; }
    [[nodiscard]] bool is_up() const { return !is_pfail && !is_fail; }
    [[nodiscard]] bool has_failover_candidate() const {
        return std::any_of(replicas.begin(), replicas.end(),
                           [](const Node* replica) { return replica->is_up() && !replica->no_failover; });
    }
    [[nodiscard]] const std::string& target() const { return is_by_name ? host_name : at.ip; }
    // For logs.
    [[nodiscard]] std::string text() const { return label.empty() ? id : id + " (" + label + ")"; }
    [[nodiscard]] std::uint16_t port_for_clients(bool tls) const {
        if (tls) return client_tls_port != 0 ? client_tls_port : at.tls_port;
        return client_port != 0 ? client_port : at.port;
    }
};

// Whether nodes.conf has the node's voter group. That of a candidate comes with its vote request.
[[nodiscard]] inline bool is_voter_group_saved(const Node& node) { return node.is_self || !node.is_replica; }

}  // namespace keel::cluster
