// SPDX-License-Identifier: BSD-3-Clause
//
// Replication as part of the server: gives the state machines of replication/ their sockets, files, forked children and
// data.
//
//     as primary    CommandStream ─ append() ─> Node ─ send() ─> ReplicaSessions
//                   SnapshotSender: forked child ─ pipe ─> Node ─> replicas that need a full sync
//     as replica    PrimaryConnection ─ work() ─> Node ─> StreamApplier ─> keyspace, AOF
//                   FullSync: the primary's snapshot replaces the data
//     as voter      VoterIo: the voter file, links to other voters
//
// Invariants:
//   1. Nothing here waits: a turn applies, loads and sends a bounded share.
//   2. A replica of this server is a session like any other, whose output comes from the backlog.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "conf/settings/consistency_level.h"
#include "datatypes/command/release.h"
#include "protocol/base/bytes.h"
#include "protocol/base/result.h"
#include "replication/position.h"
#include "replication/watermark.h"
#include "server/core/role.h"
#include "server/storage/replication_hooks.h"

namespace keel {

class Effects;
struct OlderVoter;
class PrimaryConnection;
struct ReplicationDependencies;
class Session;
class StreamApplier;
namespace repl {
struct Ack;
class GroupSearch;
class Watermarks;
class Node;
}  // namespace repl

// What replication needs to know from the cluster.
struct ClusterView {
    std::function<std::string()> node_id;
    std::function<bool()> is_primary_reachable;  // the replica connects to its primary only while this holds
    std::function<bool()> is_failover_possible;  // the cluster could elect another primary for this shard now
    std::function<bool()> can_vote;              // nodes.conf is writable. Otherwise this voter's disk counts as failed
    std::function<std::vector<repl::Address>()> shard_replicas;  // the other replicas of this node's primary
};

class Replicator final : public ReplicationHooks {
  public:
    explicit Replicator(const ReplicationDependencies& deps);
    ~Replicator();
    Replicator(const Replicator&) = delete;
    Replicator& operator=(const Replicator&) = delete;

    // ---- ReplicationHooks

    void note_loaded(std::span<const std::pair<std::string, std::string>> facts) override;
    void note_loaded(const aof::StreamPlace& place, int db) override;
    void forget_loaded() override;
    void apply_queued() override;
    [[nodiscard]] bool postpones_snapshots() const override;
    [[nodiscard]] std::optional<repl::Place> place() const override;
    [[nodiscard]] std::string divergence_text() const override;
    [[nodiscard]] int relayed_db() const override;
    void stream_switched(bool on) override;
    void append(const SplicedBytes& bytes) override;
    void break_history() override;
    void note_durable(std::uint64_t log_offset) override;

    // ---- The start

    // Only in cluster mode.
    void set_cluster_view(ClusterView view);
    // Cluster mode: receives the node ids of a primary that shuts down and of the replica that it has chosen.
    void set_shutdown_failover_handler(std::function<void(Bytes primary, Bytes replica)> handler);
    // Cluster mode: the primary of this node's shard. A voter leaves its group if that primary is not in it.
    // Null: this node is about to become the primary.
    void set_cluster_primary(const repl::Address* primary);
    // The data is loaded: takes up the role that the settings say. An error: it can't tell what it promised as a voter.
    [[nodiscard]] Status begin();

    // The process ends: nothing is left on the disk that nobody needs.
    void end();

    // ---- The role

    // `takes_over`: it is a replica that is asked to lead. Without a host, it waits for its group.
    void follow(const std::string& host, std::int32_t port, bool takes_over = false);
    void lead();
    // Before the data is discarded: disconnects from the primary and takes a new voter id that belongs to no group. Changes
    // nothing if the voter file cannot be written.
    [[nodiscard]] Status leave_group();
    [[nodiscard]] bool follows() const { return role_.is_replica; }
    // It was primary when it ended, and asks the other voters whether it still is.
    [[nodiscard]] bool asks_again() const { return asks_again_; }
    // It is the primary that clients should use: loaded, and with the majority of its voters if it has any.
    [[nodiscard]] bool is_serving_primary() const;
    // Clients may not write here. False for a primary, too, as long as enough replicas are there.
    [[nodiscard]] const ErrorText* refusal_of_writes() const;
    // Somebody published it on the channel of Sentinels.
    void note_hello(const Session& from, Bytes message);
    // Those that say that this server is the primary.
    [[nodiscard]] std::size_t good_sentinels() const;
    // Why the data is not to be shown; null: it is. The link is down, for instance.
    [[nodiscard]] const ErrorText* refusal_of_reads() const;
    // The REDIRECT error that names the primary, for a client with CLIENT CAPA redirect on a standalone replica.
    [[nodiscard]] std::optional<Error> redirect_for(const Session& session) const;
    // OlderVoters::find()
    [[nodiscard]] const OlderVoter* older_voter(Release needed = kOwnRelease) const;
    // Whether any of the refusals above can apply: false for most servers.
    [[nodiscard]] bool restricts() const { return restricts_; }

    // ---- The stream (command_stream.h)

    // Data of this replica was changed by its own clients.
    void note_own_change(const Effects& effects);
    // What WAIT waits for (client_writes.h).
    [[nodiscard]] Result<std::uint64_t> last_write_offset(const Session& session);
    // ClientWrites::take_loss()
    [[nodiscard]] bool take_lost_write(const Session& session);
    // Node::change_id()
    void change_id();

    // ---- Sessions of replicas

    // REPLCONF name value
    Status configure(Session& session, Bytes name, Bytes value);
    void on_ack(Session& session, const repl::Ack& ack);
    // REPLCONF keel-voter: the answer comes later.
    void on_vote_message(Session& session, Bytes question);
    // PSYNC. `offset`: how much of the stream it has; an empty id asks for all data. `plain`: SYNC, as old tools say it.
    void sync(Session& session, const std::string& id, std::uint64_t offset, bool plain = false);
    void forget(const Session& session);

    // ---- Time

    // False: none of the next three has anything to do.
    [[nodiscard]] bool active() const { return active_; }
    // Once a turn: takes what the primary sent, loads, reads from the child. True: there is more to do at once.
    bool work();
    // At the end of a turn, before sessions are written.
    void send();
    void cron();
    // Something can be sent without waiting for news.
    [[nodiscard]] bool has_more() const;
    [[nodiscard]] bool child_running() const;
    void ask_for_acks();
    // During CLUSTER FAILOVER the replica waits for exactly the announced offset, so nothing may enter the stream.
    [[nodiscard]] bool is_offset_frozen() const;
    // Of the backlog and of what waits to be applied: neither causes evictions.
    [[nodiscard]] std::uint64_t memory_bytes() const;
    // Keys with a deadline that clients of this writable replica made.
    [[nodiscard]] std::size_t own_deadlines() const;
    // The settings that restricts() depends on may have changed.
    void look_at_settings();
    // `consistency-voters` has changed.
    [[nodiscard]] Status look_at_voters();

    // Its absolute path, while this server votes.
    [[nodiscard]] const std::string& voter_file() const;
    [[nodiscard]] repl::Watermarks& watermarks() const;
    [[nodiscard]] PrimaryConnection& primary_connection() const;
    [[nodiscard]] StreamApplier& applier() const;
    [[nodiscard]] const repl::Node& node() const;
    [[nodiscard]] repl::Node& node();
    [[nodiscard]] repl::GroupSearch& group_search() const;

  private:
    struct Parts;

    Role& role_;
    std::unique_ptr<Parts> parts_;
    bool active_ = false;
    bool restricts_ = false;
    bool asks_again_ = false;
};

// A replica that is online has not confirmed all that was done.
[[nodiscard]] bool replicas_lag(const Replicator& replicator);
// The highest level that a request would be admitted with now.
[[nodiscard]] ConsistencyLevel max_level(repl::Watermarks& watermarks);

}  // namespace keel
