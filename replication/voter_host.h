// SPDX-License-Identifier: BSD-3-Clause
//
// What a voter (voter_group.h) needs of its server.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "replication/election.h"
#include "replication/voter_wire.h"
#include "replication/voters.h"

namespace keel::repl {

// The server's role and data.
class VoterMember {
  public:
    virtual ~VoterMember() = default;
    [[nodiscard]] virtual LogEnd log_end() const = 0;
    // How much of the stream is fsynced; none: there is no AOF.
    [[nodiscard]] virtual std::optional<std::uint64_t> on_disk() const = 0;
    [[nodiscard]] virtual bool leads() const = 0;
    [[nodiscard]] virtual bool has_primary_link() const = 0;
    // Its data is being replaced.
    [[nodiscard]] virtual bool is_loading() const = 0;
    [[nodiscard]] virtual bool leave_primary() = 0;
    virtual void fetch_from(const Address& voter, const Vote& vote) = 0;
    [[nodiscard]] virtual LinkStatus link_status() const = 0;
    // See Vote::is_modified.
    [[nodiscard]] virtual bool is_modified() const = 0;
    virtual void lead_epoch(std::uint64_t epoch) = 0;
    // Renumbers the epoch that this primary leads.
    virtual void raise_epoch(std::uint64_t epoch) = 0;
    // Control records of the stream.
    virtual void write_record(const std::string& text) = 0;
    void write_list(const VoterList& list) { write_record(wire::format_record(list)); }
    void write_status(const GroupStatus& status) { write_record(wire::format_record(status)); }
    // Connects to the primary after this delay.
    virtual void reconnect(std::int64_t in_us) = 0;
    [[nodiscard]] virtual const Address& primary() const = 0;
    // Whether it is connected to this primary, or keeps trying.
    [[nodiscard]] virtual bool replicates_from(const Address& primary) const = 0;
    // The primary or a candidate hands its role over to this server.
    virtual void campaign_soon(Election::Reason reason) = 0;
};

struct ClusterFailover {
    std::int64_t timeout_ms = 0;  // takes the place of `consistency-election-timeout`
    bool is_possible = true;      // the cluster could replace this shard's primary
};

// The process, or the simulator.
class VoterHost {
  public:
    virtual ~VoterHost() = default;
    // Replaces the voter file durably. on_saved() follows.
    virtual void save_voter_record(const std::string& /*text*/) {}
    // on_answer() may follow, once for each answer of the reply.
    virtual void send_to_voter(const Voter& /*voter*/, const VoterRequest& /*request*/) {}
    // Like REPLICAOF.
    virtual void switch_primary(const Address& /*primary*/) {}
    [[nodiscard]] virtual bool is_disk_writable() const { return true; }
    // Cluster mode: nodes.conf, without which this node does not vote in the cluster's elections.
    [[nodiscard]] virtual bool is_cluster_file_writable() const { return true; }
    // An fsync of the AOF has begun and not returned.
    [[nodiscard]] virtual bool is_fsync_pending() const { return false; }
    // False if this server's settings would corrupt the data. It then starts no election automatically.
    [[nodiscard]] virtual bool may_lead() const { return true; }
    [[nodiscard]] virtual ClusterFailover cluster_failover() const { return {}; }
    // Fsyncs the AOF soon, whatever `appendfsync` says.
    virtual void request_fsync() {}
    // True while nothing may be added to the stream.
    [[nodiscard]] virtual bool is_stream_frozen() const { return false; }
    // Where other servers reach this one. The host is empty if it is not known.
    [[nodiscard]] virtual Address own_address() const { return {}; }
    // Cluster mode: the primary that the cluster has assigned to this replica.
    [[nodiscard]] virtual std::optional<Address> assigned_primary() const { return std::nullopt; }
    [[nodiscard]] virtual std::string new_id() = 0;
    [[nodiscard]] virtual const VoterRules& voter_rules() const {
        static const VoterRules all;
        return all;
    }
};

}  // namespace keel::repl
