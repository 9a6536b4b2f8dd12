// SPDX-License-Identifier: BSD-3-Clause
//
// The parts of a Replicator, and the adapter through which repl::Node calls them. Private to replicator.cpp.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "conf/settings/memory.h"
#include "conf/settings/process.h"
#include "datatypes/array/compatibility.h"
#include "datatypes/keyspace/keyspace.h"
#include "persistence/posix_file_system.h"
#include "protocol/base/memory_use.h"
#include "protocol/base/random.h"
#include "replication/node.h"
#include "server/audit/audit_log.h"
#include "server/replication/client_writes.h"
#include "server/replication/dependencies.h"
#include "server/replication/durable_offset.h"
#include "server/replication/full_sync.h"
#include "server/replication/heard_sentinels.h"
#include "server/replication/local_expiry.h"
#include "server/replication/primary_connection.h"
#include "server/replication/replica_sessions.h"
#include "server/replication/replicator.h"
#include "server/replication/settings_exchange.h"
#include "server/replication/snapshot_sender.h"
#include "server/replication/stream_applier.h"
#include "server/replication/verification.h"
#include "server/replication/voter_io.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"
#include "server/storage/data_files.h"
#include "server/storage/snapshots.h"

namespace keel {

// Valkey chooses the form of its snapshot by the version of the replica. keel reads that of 9.0, which has deadlines of fields.
inline constexpr const char* kReadableVersion = "9.0.0";

struct Replicator::Parts final : repl::Node::Host {
    Parts(Replicator& replicator, const ReplicationDependencies& the_deps)
        : owner(replicator),
          deps(the_deps),
          applier(the_deps),
          sender(the_deps),
          sessions(the_deps.clients, node),
          local_expiry(the_deps),
          full_sync(the_deps, node, data_files(), loaded, local_expiry, durable),
          primary(the_deps, node, full_sync.receiver(), applier),
          voters(the_deps, node, search, files),
          client_writes(the_deps.clients, the_deps.stream),
          node(*this, applier, {.node = the_deps.run_id, .version = kReadableVersion}, the_deps.settings,
               the_deps.clock, the_deps.random),
          search(search_host, node, the_deps.settings, the_deps.clock, voter_rules()) {}

    // Updates Replicator::active().
    void check_activity();

    // ---- repl::Node::Host: the link to the primary

    void connect(const repl::Address& address) override { primary.connect(address); }
    void send(Bytes bytes) override { primary.send(bytes); }
    void disconnect() override { primary.disconnect(); }
    void connect_second(const repl::Address& address) override { primary.connect_second(address); }
    void send_second(Bytes bytes) override { primary.send_second(bytes); }
    void disconnect_second() override { primary.disconnect_second(); }
    // Most of what is free before a load is for the data that it brings.
    [[nodiscard]] std::uint64_t free_memory_bytes() const override {
        const std::uint64_t limit = deps.settings.memory.limit_bytes;
        return limit == 0 ? UINT64_MAX : std::min(allocatable_bytes(), limit / 12);
    }
    [[nodiscard]] std::uint64_t key_count() const override { return deps.keyspace.keys(); }
    Status begin_storing() override { return full_sync.begin_storing(); }
    Status store(Bytes bytes) override { return full_sync.store(bytes); }
    void stop_storing() override { full_sync.receiver().discard(); }
    void load(const repl::Position&) override { full_sync.finish(); }
    [[nodiscard]] bool has_data() const override { return full_sync.has_data(); }
    [[nodiscard]] bool has_user_data() const override { return full_sync.has_user_data(); }
    [[nodiscard]] bool may_connect() const override;
    [[nodiscard]] std::string cluster_node_id() const override { return cluster ? cluster->node_id() : ""; }
    void on_shutdown_failover(Bytes primary_id, Bytes replica_id) override {
        if (shutdown_failover_handler) shutdown_failover_handler(primary_id, replica_id);
    }
    [[nodiscard]] std::string profile_for_handshake() override { return deps.settings_exchange.begin_handshake(); }
    [[nodiscard]] bool is_in_formed_group() const override {
        return node.voters().is_voter() && node.voters().record().voters.formed;
    }
    void on_primary_profile(Bytes text, bool is_from_stream) override {
        deps.settings_exchange.on_primary_profile(text, is_from_stream);
    }
    [[nodiscard]] bool may_lead() const override { return deps.settings_exchange.may_be_promoted(); }
    void on_verify_query(Bytes text) override { deps.verification.on_query(text); }

    // ---- ... and to replicas

    bool begin_snapshot(const repl::SnapshotRequest& wish) override;
    void stop_snapshot() override { sender.stop(); }
    void tell_replicas(Bytes command) override {
        if (!owner.is_offset_frozen()) deps.stream.tell_replicas(command);
    }
    void append_record(Bytes record) override { deps.stream.tell_replicas(record); }
    [[nodiscard]] int stream_database() const override { return owner.relayed_db(); }
    [[nodiscard]] std::uint64_t field_ttl_changes() const override { return deps.keyspace.member_deadline_changes; }
    [[nodiscard]] std::uint64_t array_changes() const override { return array::g_changes; }
    [[nodiscard]] bool has_queued_commands() const override { return applier.queued_bytes() != 0; }
    [[nodiscard]] std::optional<std::string> key_with_field_ttls() const override;
    void need_stream(bool needed) override {
        needs_stream = needed;
        owner.role_.feeds_replicas = needed && !node.follows();
        check_activity();
        deps.stream.set_time_records(needed ? &node.replicas().time_records() : nullptr);
        deps.stream.look_for_readers();
    }
    void on_became_primary() override;
    void on_new_id() override { deps.append_log.note_new_history(); }
    void on_applied(const repl::AppliedPart& part) override { deps.append_log.take_applied(part); }
    [[nodiscard]] std::string new_id() override { return secret_hex(40); }
    [[nodiscard]] std::optional<std::uint64_t> on_disk() const override {
        return deps.append_log.has_all() ? std::optional{durable.offset()} : std::nullopt;
    }
    [[nodiscard]] std::string primary_ip() const override { return primary.primary_ip(); }

    // ---- ... and to voters

    void save_voter_record(const std::string& text) override { voters.save(text); }
    void send_to_voter(const repl::Voter& voter, const repl::VoterRequest& request) override {
        voters.ask(voter, request);
    }
    void switch_primary(const repl::Address& primary) override;
    [[nodiscard]] repl::Address own_address() const override;
    void request_fsync() override {
        durable.note_sync_request();
        deps.append_log.request_fsync();
    }
    [[nodiscard]] bool is_stream_frozen() const override { return owner.is_offset_frozen(); }
    [[nodiscard]] std::optional<repl::Address> assigned_primary() const override { return cluster_primary; }
    [[nodiscard]] repl::VoterGroup::ClusterFailover cluster_failover() const override;
    [[nodiscard]] Status reset_voter_identity() override { return voters.reset_identity(); }
    [[nodiscard]] bool is_disk_writable() const override {
        return deps.append_log.refusal() == nullptr && !deps.snapshots.refuses_writes() && !deps.audit.refuses_writes();
    }
    [[nodiscard]] bool is_cluster_file_writable() const override { return !cluster || cluster->can_vote(); }
    [[nodiscard]] bool is_fsync_pending() const override {
        return deps.append_log.has_all() && deps.append_log.figures().sync_pending;
    }

    // The adapter through which repl::GroupSearch calls the parts.
    struct SearchHost final : repl::GroupSearch::Host {
        explicit SearchHost(Parts& the_parts) : parts(the_parts) {}

        void ask_peer(const repl::Address& peer, const std::string& question) override {
            parts.voters.ask_peer(peer, question);
        }
        void set_own_entry(const repl::Address& entry) override;
        void join_primary(const repl::Address& address) override { parts.switch_primary(address); }
        void await_group() override;
        void found_group() override { parts.owner.lead(); }
        [[nodiscard]] bool holds_data() const override { return parts.has_user_data(); }
        [[nodiscard]] std::int32_t listening_port() const override;
        [[nodiscard]] std::vector<repl::Address> shard_replicas() const override {
            return parts.cluster ? parts.cluster->shard_replicas() : std::vector<repl::Address>{};
        }

        Parts& parts;
    };

    Replicator& owner;
    const ReplicationDependencies& deps;
    PosixFileSystem files;
    StreamApplier applier;
    SnapshotSender sender;
    ReplicaSessions sessions;
    LoadedPosition loaded;
    LocalExpiry local_expiry;
    DurableOffset durable;
    FullSync full_sync;
    PrimaryConnection primary;
    VoterIo voters;
    ClientWrites client_writes;
    HeardSentinels sentinels;
    std::optional<ClusterView> cluster;
    std::optional<repl::Address> cluster_primary;
    std::function<void(Bytes, Bytes)> shutdown_failover_handler;
    bool needs_stream = false;
    bool has_begun = false;
    std::int64_t snapshot_retry_us = 0;  // after a snapshot for replicas failed to start
    repl::Node node;
    SearchHost search_host{*this};
    repl::GroupSearch search;
};

}  // namespace keel
