// SPDX-License-Identifier: BSD-3-Clause
//
// One server of a replication group: its role, its history, and its end of all links.
//
//     as primary    own commands ── append() ─────────────> history, backlog ──> replicas
//     as replica    primary ──> link ──> reader ─ applied ─> history, backlog ──> replicas of this replica
//                                                    `─> host: the AOF
//
// The simulator (tests/sim) runs the same class as the server (server/replication).
//
// Invariants:
//   1. While the history is known, its position names the data exactly. What changes data without the stream ends it.
//      A voter keeps the position for elections, and reports its data as modified.
//   2. A server that becomes primary gives its history a new id, so that it never shares one with a server that goes on
//      differently.
//   3. In a group with voters it becomes primary only with a majority's votes (node_voters.cpp).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "replication/backlog.h"
#include "replication/consistency.h"
#include "replication/history.h"
#include "replication/replica_link.h"
#include "replication/replicas.h"
#include "replication/stream_reader.h"
#include "replication/voter_group.h"
#include "replication/voter_wire.h"

namespace keel::repl {

class Node final : private ReplicaLink::Owner, private StreamListener, private VoterGroup::Member {
  public:
    // The server, or the simulator.
    class Host : public ReplicaLink::Host, public Replicas::Host, public VoterGroup::Host {
      public:
        // Whether commands of this server have to be given to append(), though no AOF may want them.
        virtual void need_stream(bool needed) = 0;
        // Like tell_replicas(), but also while the stream is frozen: the records of an election are written only once.
        virtual void append_record(Bytes record) { tell_replicas(record); }
        // This server is primary from now on: the stream goes on with its own commands, of which the first selects its
        // database.
        virtual void on_became_primary() = 0;
        // The history has another id or epoch: what is saved has to know it.
        virtual void on_new_id() = 0;
        // A part of the primary's stream was applied: for the AOF.
        virtual void on_applied(const AppliedPart& part) = 0;
        // How much of the stream is in the AOF on the disk; none: there is no AOF.
        [[nodiscard]] virtual std::optional<std::uint64_t> on_disk() const { return std::nullopt; }
        // Whether there is a key.
        [[nodiscard]] virtual bool has_data() const { return false; }
        // The same without bookkeeping, such as the state of a site.
        [[nodiscard]] virtual bool has_user_data() const { return has_data(); }
        // Whether the primary is known to be at its address.
        [[nodiscard]] virtual bool may_connect() const { return true; }
        // Where the link to the primary leads; empty: there is none.
        [[nodiscard]] virtual std::string primary_ip() const { return {}; }
        // Cluster mode: a primary that shuts down has named its successor. The arguments are node ids.
        virtual void on_shutdown_failover(Bytes /*primary*/, Bytes /*replica*/) {}
        // The data is that of the offset of this record (verify/messages.h).
        virtual void on_verify_query(Bytes /*text*/) {}
        // Takes a new voter id that belongs to no group, durably.
        [[nodiscard]] virtual Status reset_voter_identity() { return {}; }
    };

    Node(Host& host, StreamTarget& data, const Identity& identity, const SettingsView& settings, const Clock& clock,
         Random& random);

    // ---- The role

    // `takes_over`: it is a replica that is asked to lead. Without a host, it waits for its group (group_search.h).
    void follow(const Address& primary, bool takes_over = false);
    // Takes effect at once, or when a snapshot that is being loaded is there as a whole.
    void lead() { promote(Election::Reason::requested); }
    // The same for a server that was primary when it ended: in a group with voters it asks first whether another one is.
    void resume_as_primary();
    // `consistency-voters` was switched on or off. `was_candidate`: this server was trying to become primary.
    void on_voters_switched(bool was_candidate);
    [[nodiscard]] bool follows() const { return is_replica_; }
    // lead() would take effect at once, with all data.
    [[nodiscard]] bool can_be_promoted_now() const;

    // ---- The stream

    // What this server's own commands did. As primary only.
    void append(Bytes bytes, Block* block = nullptr);
    // The stream of own commands begins (an AOF was switched on), or ends.
    void begin_history();
    void end_history();
    // Data was changed by something else than commands of the stream: replicas have to fetch all, and so has this server if
    // it is one.
    void break_history();
    // A client wrote to this replica, as its settings allow: the data is the primary's and something of its own. Nobody else
    // can go on with that, nor this server after a restart.
    void note_own_write() { has_own_writes_ = true; }

    // Another name for the same data and stream.
    void change_id();
    // Where the data is now; none: nobody else could know the history. `own_db`: selected in the stream of own commands.
    [[nodiscard]] std::optional<Place> place(int own_db) const;
    // The database that the primary's stream has selected, also if the data is modified. -1: there is no such stream.
    [[nodiscard]] int relayed_db() const {
        return is_replica_ && has_history_ && !is_loading() ? reader_.database() : -1;
    }
    // At the start, with `consistency-voters`: what this server promised before it ended, and where the data is that it loaded.
    void join_voters(VoterRecord record, const std::optional<Place>& loaded);
    // At the start: the data was loaded, and this is its place.
    void restore(const Place& place, bool leads);
    // A replica whose data has diverged has no position. It saves this text instead of History::text(), so that it
    // recognizes its primary after a restart. No release parses the text as a history. Empty if it has not diverged.
    [[nodiscard]] std::string divergence_text() const;
    // Takes the history text of a loaded file, which may be a divergence_text().
    void restore_divergence(Bytes text);

    // ---- Replicas of this server

    // This server started as primary, and without data: a replica that has some may want to keep it.
    void note_empty_start() { began_empty_ = true; }
    [[nodiscard]] bool began_empty() const { return began_empty_; }
    // What a keel replica receives: the replication chain, that, and where to go (redirect_replicas()).
    [[nodiscard]] std::string greeting(Replica& replica);
    // FAILOVER: keel replicas are sent to the new primary when they reconnect, while this server replicates from it.
    void redirect_replicas(const Address& primary);
    // The reply to PSYNC if it is refused; nothing: it is under way.
    [[nodiscard]] std::optional<std::string> sync(Replica& replica, const Position& position);

    // ---- The link to the primary

    // `history`: what the snapshot says of it, if anything.
    void on_loaded(const Status& loaded, int db, const std::optional<History>& history = std::nullopt);
    // The old data was dropped while the snapshot is still being received.
    void on_data_lost();

    // ---- Voters

    [[nodiscard]] LogEnd log_end() const override;
    [[nodiscard]] auto& voters(this auto& self) { return self.voters_; }
    [[nodiscard]] Consistency& consistency() { return consistency_; }
    // Replicas that have the stream up to `offset`, in memory or on their disks. In a group with voters only those count.
    [[nodiscard]] std::int64_t count_acked(std::uint64_t offset, bool on_disk) const;

    // ---- Time

    // At the end of each turn.
    void send();
    // Several times a second.
    void tick();
    // On a primary: from now on there is a backlog even without replicas, so snapshots and the AOF have the history.
    void keep_backlog();

    [[nodiscard]] const History& history() const { return history_; }
    [[nodiscard]] const Backlog& backlog() const { return backlog_; }
    [[nodiscard]] auto& replicas(this auto& self) { return self.replicas_; }
    [[nodiscard]] auto& link(this auto& self) { return self.link_; }

  private:
    [[nodiscard]] std::optional<Position> position() const override;
    void resume(const std::string& id) override;
    void on_diverged() override;
    [[nodiscard]] bool descends_from(Bytes id) const override;
    void on_applied(const AppliedPart& part) override;
    void on_ack_wanted(bool now, bool fsync) override;
    [[nodiscard]] std::optional<std::uint64_t> on_disk() const override { return host_.on_disk(); }
    [[nodiscard]] bool has_data() const override { return host_.has_data(); }
    [[nodiscard]] bool may_connect() const override {
        return host_.may_connect() && voters_.peers().may_contact(link_.primary());
    }
    void on_record(Bytes text) override;

    // node_voters.cpp: ReplicaLink::Owner,
    [[nodiscard]] std::vector<std::string> abilities() const override;
    bool accepts(Bytes handshake_reply) override;
    void change_group(const Address& assigned);
    [[nodiscard]] std::optional<std::uint64_t> ack_epoch() const override { return voters_.ack_epoch(); }
    void extend_ack(Ack& ack) override;
    void check_heartbeat();
    // ... and VoterGroup::Member
    [[nodiscard]] bool leads() const override { return !is_replica_; }
    [[nodiscard]] bool has_primary_link() const override { return is_replica_ && !fetches_ && link_.up(); }
    [[nodiscard]] bool is_loading() const override;
    [[nodiscard]] bool leave_primary() override;
    void fetch_from(const Address& voter, const Vote& vote) override;
    [[nodiscard]] LinkStatus link_status() const override;
    [[nodiscard]] bool is_modified() const override { return is_replica_ && has_own_writes_; }
    void lead_epoch(std::uint64_t epoch) override;
    void raise_epoch(std::uint64_t epoch) override;
    void write_record(const std::string& text) override;
    void reconnect(std::int64_t in_us) override { link_.retry_in(in_us); }
    [[nodiscard]] const Address& primary() const override { return link_.primary(); }
    [[nodiscard]] bool replicates_from(const Address& primary) const override {
        return is_replica_ && !fetches_ && link_.is_enabled() && link_.primary() == primary;
    }
    void on_leaderless() override { voters_.timer().shorten(false); }
    void campaign_soon(Election::Reason reason) override { campaign_ = reason; }

    void promote(Election::Reason reason);
    void campaign_or_promote(Election::Reason reason);
    void become_primary(std::uint64_t epoch);
    void begin_backlog();
    void write_epoch_record();

    Host& host_;
    const SettingsView& settings_;
    const Clock& clock_;
    const Identity identity_;
    History history_;
    Backlog backlog_;
    Replicas replicas_;
    StreamReader reader_;
    ReplicaLink link_;
    VoterGroup voters_;
    Consistency consistency_;
    int silent_ticks_ = 0;  // since the primary was last heard
    bool is_replica_ = false;
    std::vector<std::string> redirected_;       // run ids of replicas that are to go,
    Address redirect_target_;                   //   and where
    bool fetches_ = false;                      // from a voter, to lead with its data
    Vote fetched_vote_;                         // of that voter
    std::optional<Election::Reason> campaign_;  // send() starts this election
    bool promote_when_idle_ = false;            // as soon as all that was received is applied
    bool has_history_ = false;                  // the history names the data
    bool began_empty_ = false;                  // ... from the first command on
    bool has_own_writes_ = false;
    bool needs_full_resync_ = false;         // it has diverged, or restarted with own writes
    std::string successor_run_id_;           // FAILOVER: of the process that has caught up; empty: not known
    std::string diverged_from_;              // a replication ID, until a full sync or a promotion
    std::int64_t no_replicas_since_us_ = 0;  // no replica is connected
    bool keeps_backlog_ = false;
};

}  // namespace keel::repl
