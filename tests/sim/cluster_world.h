// SPDX-License-Identifier: BSD-3-Clause
//
// A whole cluster in one process. The nodes run the server's state machine (cluster::ThisNode) with simulated links, disks,
// clocks and data. A run is determined by its seed. Every third seed has the default settings of the server. The
// others choose each timing setting independently.
//
// Faults: slow and broken links; partitions in one or both directions; crashes, also of many primaries at once; stalls;
// restarts with an empty or stale volume, on a new, swapped or reused address; full and hung disks; jumps of the wall clock;
// a power loss of all nodes; a crash during any action of an operator.
// Operators add, remove, reset and repoint nodes, move slots and start failovers at any time, and leave some of it unfinished.
//
// After each step:
//   a. No slot is served by two nodes in one epoch.
//   b. At most one replica of a shard is elected in an epoch.
//   c. A replica without its shard's data does not take over, unless it is forced or the validity factor is 0.
//   e. A primary votes for one candidate in an epoch, also across restarts.
//   f. A node marks only nodes as PFAIL that were recently unreachable. Its own stalls do not count.
// After all faults have ended:
//   d. All nodes agree on the owner of each slot, primaries have different config epochs, replicas are in sync, and the
//      state is ok.
// With single faults (ClusterPlan::single_faults), where T is the node timeout:
//   g. Exactly one replica takes over within T + 1.5 s after its primary has died, and has its data. If the
//      primary stalls, the limit is 1.25 T + 1 s, because the next PING is up to T/4 away.
//   h. After all addresses have changed, the nodes find each other by host name within 10 s or 5 T, plus a resync.
//   i. A node that one node forgets is forgotten by all, permanently, and joins again after CLUSTER MEET.
//   j. A manual failover loses no write, also if the replica lags and bus links break. Otherwise it takes under a second.
//   k. A slot stays in its new shard if the new owner dies once a replica knows of the move.
//   l. A removed or emptied node can be added again.
//   m. A rolling restart on reused addresses needs no host names.
//   n. A repointed replica does not take over with the data of its old shard.
//   o. A replica takes over although it has not resynced with its new primary.
//   p. A restarted replica replaces a primary that has lost its data, or a dead one if the validity factor is 0.
//   q. After up to a third of the primaries have died at once, all slots are served within T + 4 s; on a busy machine
//      within T + 8 s.
//   r. After SHUTDOWN FAILOVER the replica takes over within a second, but only if the primary does exit.
//   s. A healthy, connected majority serves writes while a fault lasts (cluster_availability.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "cluster/slot_set.h"
#include "conf/settings/cluster.h"
#include "tests/sim/cluster_member.h"

namespace keel::sim {

inline constexpr std::int64_t kSecondUs = 1'000'000;

// A safeguard that a run can disable, to show that the checks notice.
enum class Rule : std::uint8_t {
    none,
    votes_on_disk,
    whole_data,
    pauses_forgiven,
    steady_clock,
    greater_epoch,
    target_commit,
    source_commit,
    handover_acks,
    replicated_ledger,
    slot_fence,
    shard_of_copy,
    handover_wait,
    nomination,
    excluded_keys,
    departures,
    migration_target,
    assigned_slots,
    reported_slots
};

struct ClusterPlan {
    int nodes = 6;
    bool single_faults = false;        // one at a time, and the cluster recovers in between
    int replicas = 1;                  // per primary
    std::int64_t node_timeout_ms = 0;  // 0: the seed chooses it
    bool is_replay = false;            // the settings and faults that the regression seeds were recorded with
    bool has_voters = false;           // `consistency-voters`, as cluster_member.h models it
    bool is_busy = false;              // processes stall often, and disks are slow
    bool mass_failure = false;         // the only single fault is (q)
    bool migration = false;            // cluster_migration.h
    bool atomic = false;               // cluster_atomic.h
    bool queries = false;              // with either of these two: cluster_queries.h
    Rule without = Rule::none;
    [[nodiscard]] bool lacks(Rule rule) const { return without == rule; }
    [[nodiscard]] std::size_t voter_majority() const {
        return has_voters ? static_cast<std::size_t>(replicas + 1) / 2 + 1 : 0;
    }
};

class ClusterWorld {
  public:
    ClusterWorld(std::uint64_t seed, const ClusterPlan& plan, bool tracing);
    ~ClusterWorld();
    ClusterWorld(const ClusterWorld&) = delete;
    ClusterWorld& operator=(const ClusterWorld&) = delete;

    void run(int steps);
    void settle();
    void run_single_faults(int rounds);

    [[nodiscard]] const std::string& error() const { return error_; }
    void fail(const std::string& what);
    void trace(const std::string& what) const;

    struct Figures {
        std::uint64_t messages = 0;
        std::uint64_t crashes = 0;
        std::uint64_t elections = 0;
        std::uint64_t orders = 0;
        std::uint64_t moves = 0;
        std::uint64_t queries = 0;
        std::uint64_t answered_queries = 0;
        std::uint64_t queries_with_stranded_keys = 0;
        std::int64_t slowest_failover_us = 0;
        std::int64_t slowest_handover_us = 0;
        std::int64_t slowest_settling_us = 0;
        std::int64_t slowest_mass_failover_us = 0;
    };
    [[nodiscard]] const Figures& figures() const { return figures_; }

    // ---- For members

    [[nodiscard]] std::int64_t now_us() const { return now_us_; }
    [[nodiscard]] Random& random() { return random_; }
    [[nodiscard]] std::int64_t up_to(std::int64_t us) {
        return static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(us)));
    }
    [[nodiscard]] std::int64_t node_timeout_us() const { return settings.node_timeout_ms * 1000; }
    [[nodiscard]] const ClusterPlan& plan() const { return plan_; }
    [[nodiscard]] bool has_names() const { return has_names_; }
    [[nodiscard]] static std::string name_of(int number) { return "node" + std::to_string(number); }
    // Where a connection to that node leads.
    [[nodiscard]] std::string address_of(const cluster::Node& node) const;
    [[nodiscard]] ClusterMember* at_address(const std::string& ip) const;
    [[nodiscard]] bool reaches(int from, int to) const { return !blocked_[index(from)][index(to)]; }
    [[nodiscard]] std::uint64_t new_write() { return ++last_write_; }
    [[nodiscard]] const std::vector<std::unique_ptr<ClusterMember>>& members() const { return members_; }
    [[nodiscard]] std::int64_t promotion_limit_us() const { return plan_.has_voters ? 3 * kSecondUs : kSecondUs / 10; }
    // A process has started or ended.
    void note_life_change() { wake_us_.assign(wake_us_.size(), 0); }
    void note_promotion() { ++promotions_; }
    cluster::LinkId connect(int from, const std::string& ip, std::uint16_t port);
    void close(int number, cluster::LinkId link);
    void send(int from, cluster::LinkId link, const cluster::Packet& packet);

    keel::Cluster settings;
    struct Timing {
        std::int64_t sync_delay_us = 0;      // `repl-diskless-sync-delay`
        std::int64_t max_sync_us = 600'000;  // to transfer and load a snapshot
        std::int64_t repl_timeout_us = 10 * kSecondUs;
    } timing;

  private:
    friend class AtomicScenario;
    friend class AvailabilityScenario;
    friend class ClusterQueries;
    friend class MigrationScenario;

    struct Chunk {
        std::int64_t arrives_us;
        cluster::Packet packet;
    };
    struct End {
        int number = -1;
        std::uint64_t life = 0;  // of the process that holds it
        cluster::LinkId link = 0;
        bool is_open = true;
        std::vector<Chunk> inbox;
    };
    struct BusWire {
        std::string ip;  // that was called
        End client;
        End server;
        std::int64_t due_us = 0;  // the connection stands then, or ends
        bool is_established = false;
        bool is_broken = false;    // set with break_wire()
        std::size_t position = 0;  // in wires_

        [[nodiscard]] bool is_closed() const {
            return is_broken && !client.is_open && !(is_established && server.is_open);
        }
    };
    // An operator moves a slot with CLUSTER SETSLOT.
    struct SlotMove {
        unsigned slot;
        int from;
        int to;
        int step = 0;
        std::int64_t next_us = 0;
    };

    static std::size_t index(int number) { return static_cast<std::size_t>(number); }
    [[nodiscard]] ClusterMember& member(int number) { return *members_[index(number)]; }
    [[nodiscard]] bool one_in(std::uint64_t many) { return random_.below(many) == 0; }
    [[nodiscard]] int pick() { return static_cast<int>(random_.below(members_.size())); }
    [[nodiscard]] bool has_defaults() const { return seed_ % 3 == 0 && !plan_.is_replay; }
    [[nodiscard]] std::int64_t resync_us() const { return timing.sync_delay_us + timing.max_sync_us; }
    // The time for all nodes to agree and be in sync after a fault has ended.
    [[nodiscard]] std::int64_t recovery_us() const { return 10 * kSecondUs + 5 * node_timeout_us() + 2 * resync_us(); }
    void choose_settings();
    [[nodiscard]] std::string new_address() { return "10.0.0." + std::to_string(++next_ip_); }
    [[nodiscard]] ClusterMember* find(const std::string& id);
    [[nodiscard]] std::vector<int> primaries();
    [[nodiscard]] std::vector<int> replicas();

    void step();
    void deliver();
    void poll_wire(BusWire& wire);
    [[nodiscard]] static std::int64_t next_event_us(const BusWire& wire);
    void remove_closed_wires();
    void break_wire(BusWire& wire) {
        wire.is_broken = true;
        wake_us_[wire.position] = 0;
    }
    [[nodiscard]] cluster::LinkId new_link(BusWire& wire) {
        wire_of_.push_back(&wire);
        return wire_of_.size() - 1;
    }
    void pass(BusWire& wire, End& to, const End& from);
    void establish(BusWire& wire);
    void end(BusWire& wire, End& side);
    [[nodiscard]] bool holds(const End& end) {
        return member(end.number).is_alive() && member(end.number).life() == end.life;
    }
    void note_vote(int from, const std::string& packet, const End& to);

    // cluster_faults.cpp
    void form();
    void disturb();
    void disturb_network();
    void disturb_process(ClusterMember& member);
    void cut_one_way(const ClusterMember& member);
    void lose_power();
    void crash_soon(int number);
    void restart(ClusterMember& member);
    void change_addresses();
    void operate();
    void order_failover(ClusterMember& member);
    void go_on(SlotMove& move);
    void move_keys(ClusterMember& from, ClusterMember& to, unsigned slot);
    void repair_moves();
    void repair_addresses();
    void repair_members();
    void end_faults();
    bool run_until(const std::function<bool()>& is_so, std::int64_t most_us);

    // cluster_scenarios.cpp
    void wait(std::int64_t us);
    [[nodiscard]] ClusterMember* successor(const cluster::SlotSet& slots, std::int64_t most_us);
    void lose_primary(ClusterMember& primary);
    void lose_many_primaries();
    void lose_all_addresses();
    void forget_and_meet(ClusterMember& replica);
    void hand_over(ClusterMember& primary, ClusterMember& replica);
    void move_and_die(ClusterMember& from);

    // cluster_operators.cpp
    void reset_node(ClusterMember& member, bool hard);
    void stop_replicating(ClusterMember& member);
    void delete_node(ClusterMember& member);
    void change_address(ClusterMember& member);
    void change_membership(ClusterMember& member, ClusterMember& other);
    [[nodiscard]] bool await_agreement(const char* what);
    void add_replica(ClusterMember& added, ClusterMember& primary);
    void remove_and_add(ClusterMember& replica, ClusterMember& primary);
    void restart_rolling();
    void repoint(ClusterMember& replica, ClusterMember& primary);
    void lose_two_primaries(ClusterMember& primary);
    void shut_down(ClusterMember& primary, ClusterMember& replica);
    void restart_shard(ClusterMember& primary);

    // cluster_checks.cpp
    void note_trouble();
    [[nodiscard]] bool knows(int number, ClusterMember& other);
    void check_step();
    void check_reign(ClusterMember& member);
    void check_served(ClusterMember& member);
    void check_suspects(ClusterMember& member);
    void check_elected(ClusterMember& member);
    // Empty: none. Else what they disagree about.
    [[nodiscard]] std::string disagreement();

    std::uint64_t seed_;
    const ClusterPlan plan_;
    Random random_;
    std::int64_t now_us_ = 1'000'000'000;
    bool has_names_;
    bool is_wild_ = false;
    const bool tracing_;
    std::string error_;
    Figures figures_;
    std::vector<std::unique_ptr<ClusterMember>> members_;
    std::vector<std::vector<char>> blocked_;  // [from][to]
    std::vector<std::unique_ptr<BusWire>> wires_;
    std::vector<std::int64_t> wake_us_;       // parallel to wires_: nothing happens on the wire before then
    std::vector<BusWire*> wire_of_{nullptr};  // by link; null once it is removed
    bool has_closed_ends_ = false;            // since remove_closed_wires()
    std::uint64_t promotions_ = 0;
    std::uint64_t last_write_ = 0;
    int next_ip_ = 0;
    std::vector<SlotMove> moves_;
    std::multimap<std::int64_t, int> planned_crashes_;  // by time

    // What the checks know.
    struct Reign {
        std::string id;
        cluster::SlotSet slots;
    };
    std::map<std::uint64_t, std::vector<Reign>> reigns_;                    // by epoch
    std::map<std::pair<std::uint64_t, std::string>, std::string> elected_;  // by epoch and shard
    std::map<std::pair<std::string, std::uint64_t>, std::string> votes_;    // by voter and epoch
    std::vector<int> dying_;                                                // they have just told a vote
    std::set<std::uint64_t> own_epochs_;                                    // that nodes took without votes
    struct Observed {
        std::int64_t away_us = 0;              // when it was last down, stalled or silent
        std::vector<std::int64_t> trouble_us;  // by number: when it last lacked a route to that node, or its address
        std::vector<std::string> suspects;
        std::uint64_t stamp = 0;  // of `unknown`, which caches knows()
        std::vector<std::size_t> unknown;
        Reign reign;  // the last one that was checked while it served
        std::uint64_t reign_epoch = 0;
    };
    std::vector<Observed> observed_;  // by number
    bool has_lost_votes_ = false;     // an old nodes.conf was restored
};

}  // namespace keel::sim
