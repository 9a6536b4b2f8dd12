// SPDX-License-Identifier: BSD-3-Clause
//
// A server or another Sentinel that this Sentinel monitors: the state of its link and its latest replies.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "replication/position.h"
#include "sentinel/server_report.h"

namespace keel::sentinel {

// Selects the handler of a request's reply.
enum class RequestKind : std::uint8_t {
    ping,
    info,
    hello,            // PUBLISH
    is_primary_down,  // SENTINEL IS-MASTER-DOWN-BY-ADDR
    command,          // only permission errors matter
    replicaof_exec,   // EXEC of the transaction that contains SLAVEOF
    replicaof_retry,  // SLAVEOF outside a transaction
    failover,         // FAILOVER
    acl_probe         // checks a permission and changes nothing
};

// A RESP reply.
struct Answer {
    bool is_error = false;
    std::string text;
    std::int64_t number = 0;
    std::vector<Answer> all;
};

// Times are those of the steady clock; 0 means never.
struct Instance {
    enum class Kind : std::uint8_t { primary, replica, sentinel };
    // Progress of a replica in the state reconf_replicas.
    enum class Reconf : std::uint8_t { none, sent, in_progress, done };

    // The report came from the process at the other end of the current connection.
    [[nodiscard]] bool has_current_report() const { return is_connected && info_us != 0 && info_us >= connected_us; }
    [[nodiscard]] bool is_loading() const { return loading_us != 0 || report.is_loading; }
    // This Sentinel has directed clients to the reporting process.
    [[nodiscard]] bool served_as_primary() const { return !report.run_id.empty() && report.run_id == primary_run_id; }
    // How long a valid reply to PING has been overdue.
    [[nodiscard]] std::int64_t silence_us(std::int64_t now_us) const {
        if (ping_pending_us != 0) return now_us - ping_pending_us;
        return is_connected ? 0 : now_us - last_ok_reply_us;
    }

    std::uint64_t number = 0;  // identifies the instance to the Host
    Kind kind = Kind::replica;
    repl::Address address;
    std::string id;  // of a Sentinel

    bool is_connected = false;
    std::int64_t connected_us = 0;
    std::int64_t disconnected_us = 0;
    std::int64_t last_ok_reply_us = 0;  // to PING
    std::int64_t last_reply_us = 0;     // to PING, errors included
    std::int64_t ping_pending_us = 0;   // the oldest PING without a valid reply
    std::int64_t ping_sent_us = 0;
    std::int64_t hello_sent_us = 0;
    bool is_sdown = false;
    std::int64_t sdown_changed_us = 0;
    std::string auth_error;            // the latest NOAUTH, NOPERM or WRONGPASS reply
    std::int64_t rejects_ping_us = 0;  // since then PING gets such a reply
    bool script_kill_sent = false;

    // A server.
    ServerReport report;
    std::string info;  // the text of the report
    std::int64_t info_us = 0;
    std::int64_t info_sent_us = 0;
    bool has_answered_info = false;  // on this connection, possibly with an error
    std::int64_t role_us = 0;        // since then it reports this role and this primary
    std::int64_t loading_us = 0;     // since then PING gets LOADING
    std::int64_t foreign_us = 0;     // the latest report that showed it in another group
    std::string primary_run_id;      // see served_as_primary()
    bool was_promoted = false;       // changed from replica to primary without a restart
    bool awaits_demotion = false;    // was replaced as the primary while this Sentinel was running
    std::int64_t replicaof_us = 0;   // the latest SLAVEOF or its reply; older reports do not show its effect
    std::vector<std::string> replicaof_request;
    Reconf reconf = Reconf::none;
    std::int64_t pause_end_us = 0;  // of this Sentinel's CLIENT PAUSE
    bool has_other_pause = false;   // another client has sent CLIENT PAUSE too, which CLIENT UNPAUSE would end

    // Another Sentinel.
    std::int64_t discovered_us = 0;
    std::int64_t hello_received_us = 0;
    bool was_reached = false;
    std::int64_t down_query_us = 0;  // IS-MASTER-DOWN-BY-ADDR
    std::int64_t down_reply_us = 0;
    bool reports_primary_down = false;
    std::string leader;  // its latest vote
    std::uint64_t leader_epoch = 0;
};

// The name in events and flags: "master", "slave" or "sentinel".
[[nodiscard]] Bytes kind_name(Instance::Kind kind);
// "10.0.0.1:6379", "[::1]:6379"
[[nodiscard]] std::string with_port(const repl::Address& address);

}  // namespace keel::sentinel
