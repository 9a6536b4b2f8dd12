// SPDX-License-Identifier: BSD-3-Clause
//
// What a Replicator consists of, for its own sources: replicator.cpp and replicator_voters.cpp. It is the host of repl::Node.
#pragma once

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "conf/settings/process.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/background.h"
#include "protocol/base/random.h"
#include "replication/node.h"
#include "server/metrics/stats.h"
#include "server/net/dialer.h"
#include "server/replication/dependencies.h"
#include "server/replication/heard_sentinels.h"
#include "server/replication/replicator.h"
#include "server/replication/snapshot_receiver.h"
#include "server/replication/snapshot_sender.h"
#include "server/replication/snapshot_trial.h"
#include "server/replication/stream_applier.h"
#include "server/replication/voter_file.h"
#include "server/replication/voter_links.h"
#include "server/session/key_spot.h"
#include "server/session/sessions.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"
#include "server/storage/snapshots.h"

namespace keel {

// Valkey chooses the form of its snapshot by the version of the replica. keel reads that of 9.0, which has deadlines of fields.
inline constexpr const char* kReadableVersion = "9.0.0";

struct Replicator::Parts final : repl::Node::Host {
    // The connection to a replica: a client's session.
    class Output final : public repl::ReplicaOutput {
      public:
        Output(Parts& home, Session& session) : home_(home), session_(session) {}
        void write(Bytes bytes) override {
            session_.output.append(bytes);
            home_.deps.clients.wrote_to(session_);
        }
        void lend(Block& block, std::size_t at, std::size_t size) override {
            session_.output.append_block(block, size, at);
            home_.deps.clients.wrote_to(session_);
        }
        void close() override { home_.closing.push_back(session_.id); }
        void close_when_sent() override { home_.deps.clients.close(session_, true); }
        [[nodiscard]] std::size_t unsent() const override { return session_.output.bytes(); }
        [[nodiscard]] std::size_t on_the_way() const override {
            int bytes = 0;
            return ::ioctl(session_.fd, SIOCOUTQ, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
        }
        [[nodiscard]] std::uint64_t sent() const override { return session_.bytes_out; }
        [[nodiscard]] std::uint64_t received() const override { return session_.bytes_in; }

      private:
        Parts& home_;
        Session& session_;
    };

    Parts(Replicator& replicator, const ReplicationDependencies& the_deps)
        : owner(replicator),
          deps(the_deps),
          applier(the_deps),
          sender(the_deps),
          receiver(the_deps.background, files),
          trial(the_deps),
          voter_file(the_deps.poller, the_deps.clock, files,
                     [this](const Status& saved) { node.voters().on_saved(saved); }),
          voter_links(the_deps.dialer, the_deps.settings.replication),
          node(*this, applier, {.node = the_deps.run_id, .version = kReadableVersion}, the_deps.settings,
               the_deps.clock, the_deps.random) {}

    // ---- repl::Node::Host: the link to the primary

    void connect(const repl::Address& primary) override;
    void send(Bytes bytes) override {
        if (link) link->send(std::string{bytes});
    }
    void disconnect() override { old_link = std::move(link); }  // its bytes may be looked at just now
    void connect_second(const repl::Address& primary) override;
    void send_second(Bytes bytes) override {
        if (second) second->send(std::string{bytes});
    }
    void disconnect_second() override { old_second = std::move(second); }
    Status begin_storing() override { return receiver.begin(deps.settings.process.directory); }
    Status store(Bytes bytes) override { return receiver.store(bytes); }
    void stop_storing() override { receiver.discard(); }
    void load(const repl::Position&) override {
        // The completion may come in the middle of a script that runs for long: work() goes on.
        receiver.finish([this](Status status) { stored = std::move(status); });
    }

    // ---- ... and to replicas

    bool begin_snapshot(const repl::SnapshotWish& wish) override;
    void stop_snapshot() override { sender.stop(); }
    void tell_replicas(Bytes command) override {
        if (!owner.is_offset_frozen()) deps.stream.tell_replicas(command);
    }
    [[nodiscard]] int stream_database() const override { return owner.relayed_db(); }
    [[nodiscard]] std::uint64_t field_deadline_changes() const override {
        return deps.keyspace.member_deadline_changes;
    }
    [[nodiscard]] std::optional<std::string> key_with_field_deadlines() const override;
    void need_stream(bool needed) override {
        needs_stream = needed;
        owner.role_.feeds_replicas = needed && !node.follows();
        owner.look_at_activity();
        deps.stream.look_for_readers();
    }
    void on_leads() override;
    void on_new_id() override { deps.append_log.note_new_history(); }
    void on_applied(const repl::AppliedPart& part) override { deps.append_log.take_applied(part); }
    [[nodiscard]] std::string new_id() override { return secret_hex(40); }
    [[nodiscard]] std::optional<std::uint64_t> on_disk() const override {
        return deps.append_log.has_all() ? std::optional{disk_offset} : std::nullopt;
    }
    [[nodiscard]] std::string primary_ip() const override { return link ? link->address() : std::string{}; }

    // ---- ... and to voters

    void save_voter_record(const std::string& text) override { voter_file.save(text); }
    void ask_voter(const repl::Voter& voter, const std::string& question) override {
        voter_links.ask(voter, question, deps.clock.steady_us());
    }
    void follow_by_itself(const repl::Address& primary) override;
    [[nodiscard]] repl::Address own_address() const override;
    [[nodiscard]] bool takes_writes() const override {
        return deps.append_log.refusal() == nullptr && !deps.snapshots.refuses_writes();
    }
    [[nodiscard]] Status join_voters(const std::optional<repl::Place>& loaded);

    repl::Replica& replica_of(Session& session);

    // ---- Turns

    void look_at_received(const Status& received);
    void begin_loading(const Status& readable);
    [[nodiscard]] bool has_data() const override;
    [[nodiscard]] bool may_connect() const override;
    void keep_old_data();
    bool load_some();
    void loaded(const Status& status);
    bool take_received();
    bool take_second();
    [[nodiscard]] std::unique_ptr<OutgoingLink> new_link(const repl::Address& primary);
    void tell_of_new_data();
    void remove_own_due();
    void note_logged();
    void count_received(std::uint64_t bytes) {
        deps.stats.bytes_in += bytes;
        deps.stats.bytes_from_primary += bytes;
    }

    Replicator& owner;
    const ReplicationDependencies& deps;
    PosixFileSystem files;
    StreamApplier applier;
    SnapshotSender sender;
    SnapshotReceiver receiver;
    SnapshotTrial trial;
    VoterFile voter_file;
    HeardSentinels sentinels;
    std::function<bool()> is_primary_reachable;  // empty outside cluster mode
    VoterLinks voter_links;
    std::unordered_map<std::uint64_t, std::unique_ptr<Output>> outputs;  // by session
    std::vector<std::uint64_t> closing;                                  // sessions that are to end
    std::unique_ptr<OutgoingLink> link;
    std::unique_ptr<OutgoingLink> old_link;
    std::unique_ptr<OutgoingLink> second;  // brings a snapshot
    std::unique_ptr<OutgoingLink> old_second;
    bool second_opened = false;
    bool link_opened = false;
    std::uint64_t link_bytes = 0;
    std::optional<Status> stored;  // the snapshot is on the disk, or why not
    struct Logged {
        std::uint64_t log;     // offset in the AOF
        std::uint64_t stream;  // and what it has then of the primary's stream
    };
    std::deque<Logged> logged;      // and not known to be on the disk
    std::uint64_t disk_offset = 0;  // of the primary's stream, on the disk
    bool loads = false;
    bool had_data = false;  // before it loaded
    bool needs_stream = false;
    std::multimap<UnixMs, KeptKeySpot> own_deadlines;  // of keys that clients of a writable replica made
    std::optional<repl::Place> loaded_place;           // of the data that was loaded last
    int loaded_db = 0;
    repl::Node node;
};

}  // namespace keel
