// SPDX-License-Identifier: BSD-3-Clause
//
// This server's part in a group with voters (`consistency-voters`): its votes and acknowledgements, and as the primary, the
// voter list.
//
//     candidate ── vote request for epoch 8 ──> voter: disconnects from the primary of epoch 7, writes its vote to disk,
//         ^                                            reports where its data ends
//         `── election.h ── becomes primary; its stream begins with that epoch ──> voters replicate, and acknowledge in epoch 8
//
// Invariants:
//   1. A voter acknowledges nothing to the primary of an epoch below its vote, and that epoch never decreases.
//   2. It acknowledges nothing while a change of its record is not on disk.
//   3. A primary counts acknowledgements only once they include the record that begins its epoch.
//   4. The list changes by one voter at a time, after a majority of the previous list has that list and all earlier writes:
//      on disk, for voters with an AOF. So any two successive majorities share a voter, also after a power loss.
//   5. Without a list a server behaves like Redis: it becomes primary on command.
//   6. No vote, not even its own, is reported or counted while a lease promise lasts.
//
// Not here: counting acknowledgements (voter_acks.h), probing voters (voter_probes.h), choosing the next voter
// (membership.h), timeouts (election_timer.h), the primary's control records (voter_publisher.h), the text
// of messages (voter_wire.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "conf/settings_view.h"
#include "protocol/base/result.h"
#include "replication/disk_monitor.h"
#include "replication/election.h"
#include "replication/election_timer.h"
#include "replication/lease_promise.h"
#include "replication/listless_start.h"
#include "replication/peer_table.h"
#include "replication/replicas.h"
#include "replication/voter_acks.h"
#include "replication/voter_probes.h"
#include "replication/voter_publisher.h"
#include "replication/voters.h"

namespace keel::repl {

// The election timeout that is configured, directly or for the cluster; 0: none.
[[nodiscard]] std::int64_t election_timeout_ms(const Replication& settings, std::int64_t cluster_timeout_ms);

class VoterGroup final : private Election::Owner {
  public:
    using Member = VoterMember;
    using Host = VoterHost;
    using ClusterFailover = repl::ClusterFailover;

    // Called at most once for a request, possibly later.
    using Reply = std::function<void(const VoterReply& reply)>;

    VoterGroup(Member& node, Host& host, const Replicas& replicas, const SettingsView& settings, const Clock& clock,
               Random& random);

    // ---- Life cycle

    // `consistency-voters` is above 0. `has_all`: this server has every write that it acknowledged.
    void begin(VoterRecord record, bool has_all);
    // `consistency-voters 0`
    void stop();
    // Replaces this server's record with that of a new voter, which is on disk already. The old id never votes again, so the
    // primary is asked to remove it from the list.
    void leave(VoterRecord record);
    [[nodiscard]] bool active() const { return active_; }
    // There are voters, so a server must win an election to become primary.
    [[nodiscard]] bool has_list() const { return active_ && record_.voters.any(); }
    [[nodiscard]] bool is_voter() const { return active_ && record_.voters.find(record_.id) != nullptr; }
    [[nodiscard]] const VoterRecord& record() const { return record_; }
    // The record to save at a shutdown that has saved all data.
    [[nodiscard]] VoterRecord final_record() const;
    // Member::lead_epoch() follows if it wins.
    [[nodiscard]] Election& election() { return election_; }
    [[nodiscard]] const Election& election() const { return election_; }
    // It may lack writes that it acknowledged before a crash, until it has caught up with a primary.
    [[nodiscard]] bool is_recovering() const { return is_recovering_; }
    [[nodiscard]] VoterHealth own_health() const;
    // `consistency_state` of INFO.
    [[nodiscard]] Bytes state() const;

    template <typename Self>
    [[nodiscard]] auto& peers(this Self& self) {
        return self.peers_;
    }
    [[nodiscard]] ListlessStart& listless_start() { return listless_start_; }

    // This server's data was lost, or differs from its primary's.
    void note_loss() { is_recovering_ = has_list(); }

    // ---- Input

    // REPLCONF keel-voter. No request: it was malformed. `from`: the sender's host, unless the request names one.
    void on_request(const std::optional<VoterRequest>& request, Bytes from, const Reply& reply);
    void on_answer(const std::string& voter, const VoterAnswer& answer);
    void on_saved(const Status& saved);
    // Control records of the stream.
    void on_list(const VoterList& list);
    void on_status(const GroupStatus& status);
    // A voter has contacted this server from this address, which may be newer than the list's.
    void note_address(const std::string& voter, const Address& address);
    // Several times a second.
    void tick();

    // ---- As a replica

    // This server's part of the handshake reply to a keel replica.
    [[nodiscard]] VoterGreeting greeting() const;
    // Returns true if the greeting names another server as primary, which this one replicates from now.
    bool switch_to_named_primary(const VoterGreeting& greeting);
    // Accepts the sender as primary, or returns why not.
    [[nodiscard]] std::optional<std::string> accept_primary(const VoterGreeting& greeting);
    // The epoch in which its acknowledgements count; none: they do not.
    [[nodiscard]] std::optional<std::uint64_t> ack_epoch() const;
    // Promises to cast no vote for a while, if it may. For an acknowledgement that counts.
    [[nodiscard]] bool promise_lease();
    // The voter id of the primary that it last connected to.
    [[nodiscard]] const std::string& primary_id() const { return followed_; }
    [[nodiscard]] ElectionTimer& timer() { return timer_; }
    // The primary has voters and this server has `consistency-voters 0`, so its promotion would bypass them.
    [[nodiscard]] bool is_outside_primary_group() const { return !active_ && primary_has_voters_; }
    // False for a replica that Sentinel must not promote.
    [[nodiscard]] bool is_failover_candidate() const {
        if (timer_.expects_stall() || timer_.successor_may_stall()) return false;
        return has_list() ? is_voter() : !is_outside_primary_group();
    }

    // ---- As a primary

    // The epoch in which acknowledgements count; 0: this server leads none, or the group has not formed.
    [[nodiscard]] std::uint64_t leading_epoch() const {
        return record_.voters.formed && publisher_.leads_current_epoch() && node_.leads() ? record_.epoch : 0;
    }
    // The offset from which they count (invariant 3).
    [[nodiscard]] std::uint64_t epoch_begins() const { return publisher_.epoch_begins(); }
    // Other voters that have the stream up to `offset`. `voters / 2` of them survive the loss of any minority.
    [[nodiscard]] std::int64_t count_acked(std::uint64_t offset, bool on_disk) const;
    // Asks the voter to start an election, once it has shown that it runs and can write its voter file.
    void transfer_leadership(const std::string& voter);
    struct Transfer {
        std::string successor;  // the voter that was probed; empty: none, or it was asked to start the election
        std::string refusal;    // why it cannot take over; empty: it has not refused
    };
    [[nodiscard]] Transfer& transfer() { return transfer_; }
    // This primary's disk is full or hung, or `consistency-peers` no longer lists it.
    enum class Cause : std::uint8_t { failed_disk, unlisted };
    // The voter that should take over; null if the cause does not apply, or none could.
    [[nodiscard]] const Voter* needed_successor(Cause cause = Cause::failed_disk) const;
    [[nodiscard]] const VoterAcks& acks() const { return acks_; }
    [[nodiscard]] VoterHealth health(const Voter& voter) const { return probes_.health(voter); }
    // No majority has responded for a second, so writes could be lost.
    [[nodiscard]] bool lacks_majority() const { return lacks_majority_; }

  private:
    using Kind = VoterRequest::Kind;

    // Election::Owner
    [[nodiscard]] const std::string& own_id() const override { return record_.id; }
    [[nodiscard]] const VoterList& voters() const override { return record_.voters; }
    [[nodiscard]] Address address_of(const Voter& voter) const override;
    [[nodiscard]] const SyncedOffsets& synced_offsets() const override { return synced_; }
    [[nodiscard]] std::uint64_t voted_epoch() const override { return record_.epoch; }
    [[nodiscard]] Vote own_vote() const override;
    void vote_for_self(std::uint64_t epoch) override;
    void send(Kind kind, std::uint64_t epoch, const Voter& voter) override;
    [[nodiscard]] bool leave_primary() override { return node_.leave_primary(); }
    void fetch(const Voter& from, const Vote& vote) override { node_.fetch_from(from.address, vote); }
    [[nodiscard]] LinkStatus link_status() const override { return node_.link_status(); }
    void become_leader(std::uint64_t epoch, const VoterList& voters) override;
    [[nodiscard]] Candidacy candidacy() const override;
    void follow(const Address& primary) override;
    void report_higher_epoch(const Voter& primary) override;

    void set_vote(std::uint64_t epoch, const std::string& candidate);
    void adopt(const VoterList& voters);
    void adopt_greeted_list();
    void release_votes();
    [[nodiscard]] VoterAnswer pre_vote_answer(Bytes candidate) const;
    [[nodiscard]] bool waits_for_other(Bytes candidate) const;
    void handle_vote_request(const VoterRequest& request, const Address& candidate, const Reply& reply);
    [[nodiscard]] bool handle_yield(const VoterRequest& request);
    void handle_transfer_probe(const Reply& reply);
    void leave_chain_if_needed();

    [[nodiscard]] GroupState state_as_primary() const;
    void check_quorum();
    void probe_voters();
    void resign_if_stuck();
    void contact_voters();
    void tick_as_primary();

    Member& node_;
    Host& host_;
    const Replicas& replicas_;
    const SettingsView& settings_;
    const Clock& clock_;
    const VoterRules& rules_;
    Election election_;
    VoterAcks acks_;
    VoterProbes probes_;
    LeasePromise lease_;
    ElectionTimer timer_;

    bool active_ = false;
    VoterRecord record_;
    PeerTable peers_;
    ListlessStart listless_start_{record_, clock_};
    SyncedOffsets synced_;
    std::map<std::string, Address> seen_at_;  // by voter id: addresses that may be newer than the list's
    bool is_recovering_ = false;
    bool primary_has_voters_ = false;
    GroupState group_state_ = GroupState::degraded;  // according to the last status record
    bool has_absent_voter_ = false;                  // likewise
    LogEnd catch_up_;                                // where the primary's data ended at the handshake
    std::uint64_t primary_epoch_ = 0;                // of the primary that this server replicates from
    std::string followed_;                           // its voter id
    std::string upstream_primary_;                   // the voter id of its primary, if it is a replica itself
    std::optional<std::int64_t> needed_since_us_;    // of such a spare: since when the group lacks a voter
    std::optional<VoterList> greeted_;               // its list, until this server has the data that precedes it

    VoterFileWriter file_;
    DiskMonitor disk_;
    Reply probe_reply_;  // to the primary's FAILOVER, after the next save

    // As the primary.
    std::int64_t contacted_us_ = 0;
    bool lacks_majority_ = false;
    Transfer transfer_;
    VoterPublisher publisher_;
};

// This server has a voter list, and the sender does not belong to that group.
[[nodiscard]] bool is_from_other_group(const VoterGroup& own, const VoterGreeting& greeting);
// The candidate that has this server's vote may synchronize from it, although it has no primary.
[[nodiscard]] bool is_chosen_candidate(const VoterGroup& own, const Replica& replica);

}  // namespace keel::repl
