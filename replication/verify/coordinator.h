// SPDX-License-Identifier: BSD-3-Clause
//
// The primary's side of VERIFY. A check is a series of rounds. In each, the primary writes a query to the replication
// stream and scans its own data at that offset, as the named replicas do when they reach it.
//
//     start ─> advance: begin a round ─> on_scanned, on_answer ─> advance: compare ─> next round, repair, or the end
//
// Replicas share rounds over all keys. The rounds that search for differing keys serve one replica each.
//
// Invariants:
//   1. Summaries are compared only within one round, and so at one offset.
//   2. Only advance() writes to the stream or begins a scan, so the other methods may run inside a transaction.
//   3. Each check ends: a replica that disconnects or stays silent is left out.
//   4. A check resynchronizes at most one replica. Several at once could leave the voters unable to elect a primary.
//
// Not here: what follows from a round (comparison.h).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/clock.h"
#include "replication/verify/comparison.h"

namespace keel::repl::verify {

struct Peer {
    std::uint64_t session = 0;
    std::string run_id;  // empty if the replica does not support VERIFY
    std::string address;
};

class Coordinator {
  public:
    class Host {
      public:
        // Whether the replica is connected, and not in a full resynchronization.
        [[nodiscard]] virtual bool is_online(std::uint64_t session) const = 0;
        // Whether the group can do without a replica now: none is synchronizing, and no voter is missing.
        [[nodiscard]] virtual bool can_spare_replica() const = 0;
        virtual void write_query(Bytes text) = 0;
        struct Repair {
            std::optional<std::uint64_t> bytes{};  // added to the stream; none if that is not possible
            bool is_unreadable = false;            // the reason is that this server cannot read the value
        };
        // Writes the key's present state to the stream.
        virtual Repair repair(const KeyName& key) = 0;

      protected:
        ~Host() = default;
    };

    struct Target {
        Peer peer;
        Comparison comparison;
        bool is_in_round = false;
        std::optional<Summary> answer{};
        std::int64_t contact_us = 0;
    };
    enum class State : std::uint8_t { none, running, done, cancelled };
    // The running check, or else the last one.
    struct Check {
        State state = State::none;
        bool repairs = false;
        UnixMs started_ms = 0;
        std::int64_t started_us = 0;
        std::int64_t ended_us = 0;
        std::vector<Target> targets{};
        std::set<KeyName> unreadable_keys{};  // on the primary; at most kMaxKeys
    };

    Coordinator(Host& host, Scanner& scanner, std::string run_id, const Clock& clock)
        : host_(host), scanner_(scanner), query_{.primary = std::move(run_id)}, clock_(clock) {}

    void start(const std::vector<Peer>& peers, bool repairs, std::uint64_t salt);
    void cancel(Bytes reason);
    void on_demoted();
    void on_scanned();
    void on_answer(std::uint64_t session, Bytes text);
    // Several times a second.
    void tick(std::int64_t timeout_us);

    [[nodiscard]] bool can_advance() const;
    // Takes one short step. Only on a primary, between commands.
    void advance();

    [[nodiscard]] bool is_running() const { return check_.state == State::running; }
    [[nodiscard]] const Check& check() const { return check_; }
    // By the primary, in the latest round over all keys.
    [[nodiscard]] std::uint64_t scanned_keys() const;
    [[nodiscard]] std::uint64_t completed_checks() const { return completed_checks_; }
    // Replicas that a check has found different, and no later one equal.
    [[nodiscard]] std::size_t different_replicas() const { return different_.size(); }
    // The start of the last check that left every replica equal; 0 if there was none.
    [[nodiscard]] UnixMs last_equal_ms() const { return last_equal_ms_; }

  private:
    void write_query(Query::Kind kind, std::vector<std::string> replicas, const Ranges& ranges);
    void begin_round(const Target& first);
    void request_resync(Target& target);
    void repair_next(Comparison& comparison);
    void note_unreadable(const std::set<KeyName>& keys);
    void compare_next();
    void end_round();
    void abort(Target& target, Bytes reason);
    void end_check(State state);

    Host& host_;
    Scanner& scanner_;
    Query query_;  // the latest
    const Clock& clock_;
    Check check_;
    std::optional<Summary> own_;  // during a round
    bool has_scanned_ = false;
    bool must_cancel_ = false;  // a replica may be scanning for a round that has ended
    std::uint64_t scanned_keys_ = 0;
    std::uint64_t completed_checks_ = 0;
    std::set<std::string> different_;  // run ids
    UnixMs last_equal_ms_ = 0;
};

}  // namespace keel::repl::verify
