// SPDX-License-Identifier: BSD-3-Clause
//
// A replication group in one process: servers (the real state machines of replication/ around ModelData), a network that
// delays, cuts and refuses, disks that keep old files, and clients. Everything follows from one seed.
//
//     Group group{seed};
//     group.run(3000);      // steps of some milliseconds each
//     group.error()         // what was violated first, empty: nothing
//
// Checked after each step:
//   1. Equal positions mean equal data: (id, offset) names one state, on whichever server.
//   2. A replica's data is one that its primary had.
// With voters (`Plan`) clients wait for confirmations, and confirmed.h says what is checked.
// With consistency levels, level_ledger.h and level_clients.h list further checks.
// Checked at the end, when nothing fails any more: all replicas reach the primary's state.
// Availability during a fault is checked after that (held_faults.h).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conf/settings.h"
#include "conf/settings_view.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "replication/election.h"
#include "sentinel/group.h"
#include "tests/sim/confirmed.h"
#include "tests/sim/level_scenarios.h"
#include "tests/sim/link_faults.h"

namespace keel::sim {

class SimServer;
class SentinelSet;

// One connection: what is on its way, in both directions.
struct Wire {
    struct Chunk {
        std::int64_t arrives_us;
        std::string bytes;
    };
    int client;
    int server;  // -1: nothing listens at that address
    std::uint64_t session;
    bool open = true;
    bool established = false;
    std::int64_t established_us;
    std::int64_t two_way_us = 0;  // when packets last passed in both directions
    std::deque<Chunk> to_server;
    std::deque<Chunk> to_client;
};

// What the group is, and which rule it lacks.
struct Plan {
    int voters = 0;      // 0: there are none, and servers may follow replicas
    int sentinels = 0;   // that replace primaries; else somebody does it by hand
    bool disks = false;  // confirmations are those of disks, and any number of servers may crash
    bool operators =
        false;            // servers are also moved, emptied, restored, reset, removed and added (operator_actions.cpp)
    bool levels = false;  // clients also use QUORUM, STRONG, tokens and MAXAGE (level_scenarios.h)
    bool peers = false;   // the servers have `consistency-peers`, and a scenario starts them (peer_scenarios.h)
    repl::VoterRules rules{};
    bool closes_before_replying = false;  // in a planned move of clients
    bool clocks_diverge = false;          // by more than leases tolerate
    bool votes_after_restart = false;     // though what was not on the disk is lost
    bool forgets_promises = false;        // they are not on the disk yet when they are given
    bool has_redis = false;               // one voter keeps none of the rules
};

class Group {
  public:
    explicit Group(std::uint64_t seed, const Plan& plan = {}, bool is_traced = false);
    ~Group();
    Group(const Group&) = delete;
    Group& operator=(const Group&) = delete;

    void run(int steps);
    // What chance rarely does (scenarios.cpp), for a rule that is seldom needed. False: there is none for this rule.
    bool play(const std::string& rule);
    // Ends all faults, and waits until the group has come together.
    void settle();
    [[nodiscard]] const std::string& error() const { return error_; }
    void fail(const std::string& what);
    void trace(const std::string& what);

    struct Figures {
        std::uint64_t full = 0;
        std::uint64_t partial = 0;
        std::uint64_t writes = 0;
        std::uint64_t promotions = 0;
        std::uint64_t crashes = 0;
        std::uint64_t confirmed = 0;
        std::uint64_t epochs = 0;
        std::uint64_t failovers = 0;
        std::uint64_t operator_actions = 0;
        std::uint64_t takeovers = 0;  // by FAILOVER without voters
        std::uint64_t held_faults = 0;
        std::uint64_t longest_outage_ms = 0;
    };
    [[nodiscard]] const Figures& figures() const { return figures_; }

    // Null without Plan::levels.
    [[nodiscard]] LevelScenarios* levels() { return levels_.get(); }

    // ---- For servers

    [[nodiscard]] repl::Address address_of(int number) const;
    // The server that has this address; -1: none.
    [[nodiscard]] int number_at(const repl::Address& address) const;
    // Whether an open connection delivers in this direction.
    [[nodiscard]] bool delivers(int client, int server, bool to_server) const {
        if (cut_[static_cast<std::size_t>(client)] != cut_[static_cast<std::size_t>(server)]) return false;
        if (link_faults_.empty()) return true;
        return !link_faults_.stalls(client, server) &&
               !link_faults_.drops(to_server ? client : server, to_server ? server : client);
    }
    [[nodiscard]] bool can_connect(int client, int server) const {
        return delivers(client, server, true) && delivers(client, server, false) &&
               !link_faults_.refuses(client, server);
    }
    // Whether a partition also hides that the peer has closed a connection.
    [[nodiscard]] bool hides_closing() const { return mode_ == Mode::held; }
    std::shared_ptr<Wire> connect(int client, int server);
    void send(Wire& wire, bool to_server, std::string bytes);
    // The data of a history at an offset. Compared with what was noted before.
    void note_state(int server);
    // A question to a voter, or its answer. It may arrive late, in another order, or never.
    void post(int from, int to, bool is_answer, std::string text);
    void note_leader(std::uint64_t epoch, int server, const ModelKeys& data);
    void note_takeover(int server, int old_primary);
    void note_confirmed(std::uint64_t epoch, const std::string& key);
    void note_failover() { ++figures_.failovers; }

    [[nodiscard]] const Plan& plan() const { return plan_; }
    [[nodiscard]] std::string new_key() { return "w" + std::to_string(++next_key_); }
    [[nodiscard]] std::uint64_t key_count() const { return next_key_; }
    [[nodiscard]] std::string new_id();
    [[nodiscard]] bool chance(std::uint64_t one_in) { return mode_ == Mode::wild && random_.below(one_in) == 0; }

    Random& random() { return random_; }
    const Clock& clock() const { return clock_; }
    Settings settings;  // what each server begins with
    sentinel::GroupSettings sentinel_settings{.quorum = 2};

  private:
    friend class Availability;
    friend class HeldFault;
    friend class LevelScenarios;
    friend class PeerScenarios;
    friend class SentinelSet;
    friend class SentinelRoutines;

    void step();
    void deliver();
    void close_wires(int number);
    void operate();
    void form();
    void deliver_letters();
    [[nodiscard]] SimServer& server(int number) { return *servers_[static_cast<std::size_t>(number)]; }
    // Goes on until this is so; false: it was not in time.
    bool run_until(const std::function<bool()>& is_so, int most_steps = 10'000);
    void run_for_ms(std::int64_t ms);
    // Steps and network delays take a tenth of their time, which is still long for one data center.
    void use_fast_network() { speedup_ = 10; }
    [[nodiscard]] std::int64_t random_delay_us(std::uint64_t max_us);
    [[nodiscard]] std::vector<int> other_voters();  // beside 0
    void play_old_primary_cut();
    void play_own_record();
    void play_one_change();
    void play_list_on_disk();
    void play_stale_disk();
    void play_rolling_restart();
    void play_resync_grace();
    void play_dead_substitute();
    void play_abandoned_election();
    void play_aborted_failover();
    void play_expired_handover();
    // membership_scenarios.cpp
    void play_forwarded_address() { play_swapped_addresses(false); }
    void play_relayed_request() { play_swapped_addresses(true); }
    void play_swapped_addresses(bool is_silent);
    void play_departure();
    void play_departure_epoch();
    void play_crashed_replacement();
    void play_foreign_disk();
    void play_unlisted_primary();
    void play_unsaved_voter();
    void play_lone_addition();
    void play_short_list();
    void play_hung_pre_vote();
    void stop_spares();
    // As run_until(), and fails the run if the stage is not reached.
    bool reach(const char* stage, const std::function<bool()>& is_reached);
    bool write_and_confirm(int primary);
    [[nodiscard]] bool has_converged(int expected_primary);
    void end_faults();
    void await_convergence(int expected_primary);

    // ---- Random faults (random_faults.cpp)

    void disturb();
    void disturb_network();
    void disturb_server(int number);
    void prolong_faults();
    [[nodiscard]] bool may_crash() const;
    void limit_double_faults();
    // Partitions, pauses and disk faults.
    void end_transient_faults();
    void crash_server(int number);
    void crash_all_servers();
    // An operator action on this server begins. It or the primary may crash before the action is complete.
    void maybe_crash_soon(int target);

    // ---- Operator actions (operator_actions.cpp)

    void run_operator_action();
    void restart_at_new_address(int number);
    void swap_addresses(int one, int other);
    // With an empty volume, at `address`, as a replica of `primary`; -1: as it was configured.
    void restart_empty(int number, const repl::Address& address, int primary);
    void back_up(int number);
    void restart_from_backup(int number);
    void remove_server(int number);
    // Starts a removed server again, empty, at a new address or at one that was given up.
    void add_server(int number, int primary);
    void reset_server(int number);
    void repoint_lost_servers();
    void stop_server(int number);
    void forget_voter(int number);
    [[nodiscard]] repl::Address unused_address();
    // The primary of the latest epoch; -1: none.
    [[nodiscard]] int current_primary() const;
    // It reports `ready`, and no earlier action is unfinished.
    [[nodiscard]] bool is_ready() const;
    // Voters whose volume is gone, and that some server still has in its list.
    [[nodiscard]] int count_lost_voters() const;
    [[nodiscard]] int pick() { return static_cast<int>(random_.below(servers_.size())); }

    struct Letter {
        std::int64_t arrives_us;
        int from;
        int to;
        bool is_answer;
        std::string text;
    };

    std::uint64_t seed_;
    const Plan plan_;
    const bool tracing_;
    Random random_;
    ManualClock clock_;
    std::uint64_t speedup_ = 1;
    std::unique_ptr<LevelScenarios> levels_;
    std::vector<std::unique_ptr<SimServer>> servers_;
    std::vector<std::shared_ptr<Wire>> wires_;
    std::vector<int> cut_;  // the side of a partition that a server is on
    std::map<std::string, std::map<std::uint64_t, std::uint64_t>> states_;  // digests by id, by offset
    std::map<std::string, std::string> parents_;                            // of ids
    LinkFaults link_faults_;
    struct PlannedCrash {
        int server = 0;
        std::uint64_t steps = 0;  // until it happens; 0: none is planned
    } planned_crash_;
    std::int64_t vote_wait_since_us_ = 0;
    int departures_ = 0;  // voters that were reset or emptied during a held fault
    std::uint64_t next_session_ = 1;
    std::uint64_t next_id_ = 1;
    std::uint64_t next_key_ = 0;
    std::vector<Letter> letters_;
    std::unique_ptr<SentinelSet> sentinels_;  // null without Sentinels
    Confirmed confirmed_;
    struct Backup;
    std::map<int, std::shared_ptr<Backup>> backups_;  // by server
    std::map<int, std::uint64_t> restored_;           // by server: the offset that its disk had before the restore
    std::set<int> removed_;
    std::set<std::string> lost_voters_;
    std::vector<repl::Address> released_addresses_;
    std::int32_t next_port_ = 100;
    // wild: everything fails at random. scripted: only what a scenario cuts. held: see held_faults.h. calm: nothing.
    enum class Mode : std::uint8_t { wild, scripted, held, calm } mode_ = Mode::wild;
    std::string error_;
    Figures figures_;
};

}  // namespace keel::sim
