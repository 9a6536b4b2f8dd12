// SPDX-License-Identifier: BSD-3-Clause
//
// One simulated server: repl::Node with ModelData, and what server/replication does around it.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "persistence/effect_stream.h"
#include "protocol/resp/request_parser.h"
#include "replication/failover.h"
#include "replication/group_search.h"
#include "replication/node.h"
#include "tests/sim/drifting_clock.h"
#include "tests/sim/group.h"
#include "tests/sim/level_clients.h"
#include "tests/sim/model_data.h"

namespace keel::sim {

class SimServer final : public repl::Node::Host, private repl::Failover::Host, private repl::GroupSearch::Host {
  public:
    struct Saved {
        ModelKeys data;
        std::optional<repl::Place> place;
        Version head = 0;
        repl::Position position{};  // up to which the AOF has the stream
    };
    // The data directory.
    struct Volume {
        std::vector<std::shared_ptr<const Saved>> states;  // the newest last; a crash finds one of them
        std::string voter_file;
    };

    enum class Disk : std::uint8_t {
        healthy,
        full,  // writes fail
        hung,  // writes do not return
    };

    SimServer(Group& group, int number, bool aof);
    ~SimServer() override;

    // ---- From outside

    void start();
    void crash();
    // Saves all data, and records that in the voter file.
    void shut_down();
    [[nodiscard]] bool alive() const { return node_ != nullptr; }
    void write();
    // A write whose client waits until a majority has it.
    void write_and_wait();
    [[nodiscard]] std::uint64_t confirmed_writes() const { return confirmed_writes_; }
    // The age of the oldest request without a reply: a write that FAILOVER has paused, or optionally a WAIT.
    [[nodiscard]] std::int64_t longest_wait_us(bool includes_wait) const;
    // SET and GET in database 0.
    void set(const std::string& key, std::uint64_t value);
    [[nodiscard]] std::uint64_t value_of(const std::string& key) const { return data_.keys.get(0, key); }
    [[nodiscard]] bool accepts_writes() const {
        return leads() && !is_loading() && writes_paused_us_ == 0 && is_disk_writable() &&
               search_->refusal_of_writes() == nullptr;
    }
    [[nodiscard]] bool is_loading() const { return loaded_us_ != 0; }
    // REPLICAOF, also in the configuration of a server that is down.
    void follow(int server) { follow(group_.address_of(server)); }
    void follow(const repl::Address& primary);
    void lead();
    [[nodiscard]] bool leads() const { return alive() && !node_->follows(); }
    void step();
    void pause(int steps) { paused_ = steps; }
    [[nodiscard]] bool is_paused() const { return paused_ > 0; }
    // FAILOVER TO
    Status fail_over(const repl::Address& to);
    [[nodiscard]] repl::Failover& failover() { return *failover_; }
    [[nodiscard]] repl::GroupSearch& search() { return *search_; }
    // For a model of the clients of `primary-port`; see repl::Failover::Host.
    std::function<bool()> on_stop_clients = [] { return true; };
    std::function<void()> on_failover_end = [] {};
    // CLUSTER RESET of a replica: leaves its group, deletes its data, and is a primary.
    void reset();
    [[nodiscard]] bool can_reset() const {
        return alive() && node_->follows() && loaded_us_ == 0 && !failover_->active();
    }
    // No fsync completes until the next start.
    void stall_disk() { is_disk_stalled_ = true; }
    // Affects the voter file too. A fault ends with the process.
    void set_disk(Disk disk);
    // No snapshot for a replica can begin for this long.
    void begin_bgsave(std::int64_t ms) { bgsave_until_us_ = group_.clock().steady_us() + ms * 1000; }
    [[nodiscard]] bool runs_bgsave() const { return group_.clock().steady_us() < bgsave_until_us_; }
    void set_forks_fail(bool forks_fail) { forks_fail_ = forks_fail; }
    // For this long, a snapshot is sent at two bytes per second.
    void throttle_snapshots(std::int64_t ms) { throttled_until_us_ = group_.clock().steady_us() + ms * 1000; }
    // A replica with `replica-ignore-maxmemory no` deletes the keys of write_and_wait().
    void evict_keys();
    [[nodiscard]] bool has_evicted() const { return has_evicted_; }
    // `appendfsync no`
    void fsync_only_on_request() { fsyncs_on_request_ = aof_; }

    [[nodiscard]] bool has_aof() const { return aof_; }
    // They outlast a restart.
    [[nodiscard]] Settings& settings() { return settings_; }
    [[nodiscard]] DriftingClock& clock() { return clock_; }
    // Only with Plan::levels.
    [[nodiscard]] LevelClients& clients() { return *clients_; }
    [[nodiscard]] const repl::Address& address() const { return address_; }
    [[nodiscard]] const Volume& volume() const { return volume_; }
    // These three only while it is down.
    void set_address(const repl::Address& address);
    void set_volume(Volume volume);
    // What it replicates from after a restart, unless its configuration was rewritten.
    void set_initial_primary(const repl::Address& primary) { primary_ = initial_primary_ = primary; }
    [[nodiscard]] int run() const { return run_; }
    [[nodiscard]] repl::Node& node() { return *node_; }
    [[nodiscard]] std::optional<repl::Place> place() const { return node_->place(stream_.selected()); }
    [[nodiscard]] const ModelKeys& data() const { return data_.keys; }
    // Whether the data, its position or the role has changed since the previous call.
    [[nodiscard]] bool take_change() { return update_stamp(checked_); }
    [[nodiscard]] std::string state() const;  // for people

    // ---- The network

    [[nodiscard]] bool is_linked_by(const Wire& wire) const { return up_.get() == &wire; }
    void on_wire_open(const std::shared_ptr<Wire>& wire);
    void on_bytes(const std::shared_ptr<Wire>& wire, bool as_server, const std::string& bytes);
    void on_wire_closed(const std::shared_ptr<Wire>& wire);
    void on_letter(int from, bool is_answer, const std::string& text);
    // A command of a Sentinel. False: no answer, as it stands still.
    bool answer_sentinel(const std::vector<std::string>& words, sentinel::Answer& reply);

  private:
    class Output;
    struct Peer;
    // Changes whenever data() or place() does. Most steps change neither, and need no new check or copy.
    struct Stamp {
        std::string id;
        std::array<std::uint64_t, 8> numbers{};
    };

    // repl::Failover::Host
    void pause_writes(bool paused) override { writes_paused_us_ = paused ? group_.clock().steady_us() : 0; }
    void request_acks() override;
    void demote(const repl::Address& successor) override;
    void promote() override { lead(); }
    [[nodiscard]] bool stop_moved_clients() override { return on_stop_clients(); }
    void end_client_move() override { on_failover_end(); }

    // repl::GroupSearch::Host
    void ask_peer(const repl::Address& peer, const std::string& question) override;
    void set_own_entry(const repl::Address& entry) override {
        settings_.replication.own_peer = {entry.host, entry.port};
    }
    void join_primary(const repl::Address& primary) override { follow(primary); }
    void await_group() override;
    void found_group() override { lead(); }
    [[nodiscard]] bool holds_data() const override { return has_data(); }
    [[nodiscard]] std::int32_t listening_port() const override { return address_.port; }

    // repl::Node::Host
    void connect(const repl::Address& primary) override;
    void send(Bytes bytes) override;
    void disconnect() override;
    Status begin_storing() override;
    Status store(Bytes bytes) override;
    void stop_storing() override { received_.clear(); }
    void load(const repl::Position& position) override;
    bool begin_snapshot(const repl::SnapshotRequest& wish) override;
    void stop_snapshot() override { sending_ = false; }
    void tell_replicas(Bytes command) override;
    void need_stream(bool needed) override;
    void on_became_primary() override;
    void on_new_id() override { is_history_due_ = true; }
    void request_fsync() override;
    void on_applied(const repl::AppliedPart& part) override;
    [[nodiscard]] std::string new_id() override { return group_.new_id(); }
    [[nodiscard]] std::optional<std::uint64_t> on_disk() const override;
    [[nodiscard]] bool has_data() const override { return !data_.keys.empty(); }
    [[nodiscard]] bool is_disk_writable() const override { return disk_ != Disk::full; }
    [[nodiscard]] bool is_fsync_pending() const override { return aof_ && disk_ == Disk::hung; }
    void save_voter_record(const std::string& text) override;
    void send_to_voter(const repl::Voter& voter, const repl::VoterRequest& request) override;
    void switch_primary(const repl::Address& primary) override { follow(primary); }
    [[nodiscard]] repl::Address own_address() const override { return address_; }
    [[nodiscard]] const repl::VoterRules& voter_rules() const override { return rules_; }

    void serve(Peer& peer);
    void answer(Peer& peer, std::span<const Bytes> words);
    void psync(Peer& peer, repl::Replica& replica, std::span<const Bytes> words);
    void tick();
    void hand_over();
    void send_snapshot();
    void save();
    [[nodiscard]] std::shared_ptr<const Saved> current_state();
    bool update_stamp(Stamp& stamp) const;
    void write_voter_file();
    void finish_loading();
    [[nodiscard]] std::string info() const;
    void join_voters(const Saved& saved);
    void look_at_waits();

    Group& group_;
    const int number_;
    const bool aof_;
    Settings settings_;
    const SettingsView settings_view_{settings_};
    DriftingClock clock_;
    std::unique_ptr<LevelClients> clients_;
    ModelData data_;
    EffectStream stream_;
    std::unique_ptr<repl::Node> node_;
    std::unique_ptr<repl::Failover> failover_;
    std::unique_ptr<repl::GroupSearch> search_;
    bool stream_needed_ = false;
    std::int64_t writes_paused_us_ = 0;  // since when; 0: they are not paused
    Disk disk_ = Disk::healthy;
    std::int64_t bgsave_until_us_ = 0;
    bool forks_fail_ = false;
    std::int64_t throttled_until_us_ = 0;
    std::int64_t next_piece_us_ = 0;
    bool has_evicted_ = false;
    Stamp checked_;
    Stamp saved_;
    bool is_disk_stalled_ = false;
    bool fsyncs_on_request_ = false;
    std::size_t saves_until_fsynced_ = 0;
    std::int64_t next_tick_us_ = 0;
    repl::Address address_;
    std::optional<repl::Address> primary_;
    std::optional<repl::Address> initial_primary_;
    int run_ = 0;  // of the process
    int paused_ = 0;
    std::map<std::uint64_t, std::unique_ptr<Peer>> peers_;  // replicas of this server, and who else connects
    std::shared_ptr<Wire> up_;                              // to the primary
    std::string inbox_;
    std::string received_;
    std::int64_t loaded_us_ = 0;  // when the snapshot will be loaded; 0: none is
    bool sending_ = false;
    std::string snapshot_;
    std::size_t snapshot_at_ = 0;
    Volume volume_;
    std::optional<repl::History> said_history_;  // what the AOF knows: it is written when it changes, and not each time
    bool is_history_due_ = true;

    // As a voter.
    const bool is_redis_;
    const repl::VoterRules rules_;
    std::string next_record_;       // of the voter file, on its way to the disk
    std::int64_t recorded_us_ = 0;  // when it arrives; 0: none is on its way
    bool is_told_ = false;          // that it has arrived
    struct Wait {
        std::string key;
        std::uint64_t offset;
        std::int64_t since_us;
    };
    std::vector<Wait> waits_;  // clients that wait for confirmations
    std::uint64_t confirmed_writes_ = 0;
    std::map<int, std::int64_t> answered_us_;  // by server: its last reply on the connection for votes
};

}  // namespace keel::sim
