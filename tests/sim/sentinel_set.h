// SPDX-License-Identifier: BSD-3-Clause
//
// The Sentinels of a simulated group: their network, their faults, and what operators do to them.
//
// Checked at all times:
//   1. At most one Sentinel is elected in an epoch, and no configuration epoch decreases.
//   2. The server of another group receives neither SLAVEOF nor a hello, and its Sentinel is not admitted.
// Checked a minute after the last fault:
//   3. Sentinels that know each other name the same primary, and no other server that they know is a primary.
// Checked after each routine operation on a healthy group (sentinel_routines.cpp):
//   4. The group has one primary again without further help, and it has every write that was replicated before.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/sim_sentinel.h"

namespace keel::sim {

class SentinelSet {
  public:
    // Starts `count` Sentinels, whose numbers begin at `first_number`.
    SentinelSet(Group& group, int first_number, int count);

    void step();
    // Crashes and pauses, and with Plan::operators the operator's actions.
    void disturb();
    void end_faults();
    // What only an operator can repair, for example a Sentinel whose addresses are all out of date.
    void assist();
    void repoint_unmanaged_servers(int primary);
    [[nodiscard]] bool agree_on(const repl::Address& primary) const;
    // Whether most Sentinels reach this server, and send clients to it.
    [[nodiscard]] bool majority_names(int server) const;
    // Runs a healthy group until every Sentinel knows every member and the current history. False: the run has failed.
    bool await_discovery();
    [[nodiscard]] SimSentinel& pick();

    // ---- For SimSentinel

    [[nodiscard]] std::optional<Endpoint> listener_at(const repl::Address& address) const;
    [[nodiscard]] bool can_connect(int from, const Endpoint& to) const;
    [[nodiscard]] bool reaches(int from, const Endpoint& to, bool is_request) const;
    // Returns nothing while the request has to wait.
    std::optional<sentinel::Answer> execute(const SimSentinel& sender, const Endpoint& to,
                                            const std::vector<std::string>& request, bool& in_transaction);
    void check_leader(int number, std::uint64_t epoch);

  private:
    friend class SentinelRoutines;

    // A server of another group with the same name, with a Sentinel that publishes on it.
    struct Foreign {
        repl::Address address;
        bool is_primary = false;
        std::int64_t published_us = 0;
    };

    // A Sentinel's CLIENT PAUSE WRITE.
    struct ClientPause {
        int run = 0;  // of the server
        std::int64_t end_us = 0;
    };

    void execute_client(const SimSentinel& sender, const Endpoint& to, const std::vector<std::string>& request);
    [[nodiscard]] bool is_paused_by_sentinel(int server) const;
    [[nodiscard]] std::optional<Endpoint> server_endpoint(int number) const;
    void publish(int server, const std::string& text, std::size_t depth = 0);
    sentinel::Answer execute_on_foreign(const std::vector<std::string>& request);
    void step_foreign();
    // Moves, swaps, replaces, resets or reconfigures a Sentinel.
    void run_operator_action();
    void forget_unused_addresses();
    void check_one_primary();

    Group& group_;
    const int first_number_;
    std::vector<std::unique_ptr<SimSentinel>> all_;
    std::map<std::uint64_t, int> leaders_;  // by epoch
    std::int32_t next_port_ = 26379;
    std::optional<Foreign> foreign_;
    std::map<int, ClientPause> pauses_;
    std::set<int> clients_killed_;  // servers that have received CLIENT KILL
    std::set<int> client_paused_;   // servers under CLIENT PAUSE WRITE
    std::set<int> at_maxmemory_;    // servers that queue no command, like Redis 7.0
};

// Runs `count` random routine operations on a group that has converged.
void run_sentinel_routines(Group& group, SentinelSet& set, int count);

}  // namespace keel::sim
