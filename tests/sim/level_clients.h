// SPDX-License-Identifier: BSD-3-Clause
//
// The clients of one simulated server process that ask for a consistency level, a token or MAXAGE. They call
// repl::Consistency as server/request/consistency_gate.cpp and session_reads.cpp do, and report each reply to the ledger.
//
// Checked here, numbered as in README.md:
//   3. No reply leaves in an epoch that its server has left.
//   6. A token of confirmed data is not reported lost while the history reaches back to its epoch.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "replication/session_token.h"
#include "replication/watermark.h"
#include "tests/sim/level_ledger.h"

namespace keel::sim {

class Group;
class SimServer;

// Requests that were answered.
struct LevelCounts {
    std::array<std::uint64_t, 3> writes{};  // by level
    std::array<std::uint64_t, 3> reads{};
    std::uint64_t lease_reads = 0;
    std::uint64_t uncertain = 0;
    std::uint64_t token_reads = 0;
    std::uint64_t sessions_lost = 0;
    std::uint64_t max_age_reads = 0;
    std::uint64_t chained_max_age_reads = 0;  // on a replica of a replica

    void add(const LevelCounts& other);
};

// What the clients of all servers share.
struct LevelWorkload {
    LevelLedger ledger;
    std::vector<LevelLedger::Token> tokens{};
    std::uint64_t one_in = 0;  // the odds of a request of each kind, per server and step; 0: there are none
};

class LevelClients {
  public:
    LevelClients(Group& group, SimServer& server, LevelWorkload& workload)
        : group_(group), server_(server), workload_(workload), ledger_(workload.ledger) {}

    // Sends random requests.
    void submit();
    // Sends a write, which the server may refuse.
    void try_write(ConsistencyLevel level);
    // At the end of an event-loop iteration: releases replies and retries waiting requests.
    void settle();
    // Tells the ledger what the server has in memory and on disk.
    void report_copies();
    // A read waits for an unconfirmed write of its key. So only readers can show that a deposed primary is outdated.
    void set_read_only(bool is_read_only) { is_read_only_ = is_read_only; }
    // The process has ended, and its connections with it.
    void disconnect();

    [[nodiscard]] Version head() const;
    [[nodiscard]] LevelCounts& counts() { return counts_; }

  private:
    struct HeldReply {
        LevelLedger::Reply reply;
        repl::Watermark needed;
        std::int64_t deadline_us;
        std::optional<LevelLedger::Token> token;  // of a write
    };
    struct SessionRead {
        std::optional<LevelLedger::Token> token;
        std::optional<std::int64_t> max_age_us;
        std::int64_t arrived_us;       // by the server's clock
        std::int64_t true_arrived_us;  // by the group's
    };

    [[nodiscard]] bool is_admitted(ConsistencyLevel level);
    [[nodiscard]] std::int64_t timeout_us() const;
    void write(ConsistencyLevel level, std::size_t key);
    void read(ConsistencyLevel level, std::size_t key);
    void hold(const HeldReply& held);
    // These two return false if the request continues to wait.
    bool try_release(const HeldReply& held);
    bool try_serve(const SessionRead& read);
    void begin_session_read();
    [[nodiscard]] repl::Reach locate(const LevelLedger::Token& token);
    [[nodiscard]] std::optional<LevelLedger::Token> take_token();
    [[nodiscard]] Version value_of(std::size_t key) const;

    Group& group_;
    SimServer& server_;
    LevelWorkload& workload_;
    LevelLedger& ledger_;
    std::vector<HeldReply> held_;
    std::vector<SessionRead> deferred_;
    std::array<repl::LogEnd, kRegisters> last_changes_{};  // by this process, as in RecentWrites
    // Most steps change nothing that the ledger does not know.
    mutable std::uint64_t head_digest_ = 0;  // of the data that has `head_`
    mutable Version head_ = 0;
    std::pair<repl::LogEnd, Version> noted_position_;
    std::vector<Version> disk_heads_;
    bool is_read_only_ = false;
    LevelCounts counts_;
};

}  // namespace keel::sim
