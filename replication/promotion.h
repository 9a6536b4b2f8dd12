// SPDX-License-Identifier: BSD-3-Clause
//
// How a server of a group with voters comes to lead: REPLICAOF NO ONE, FAILOVER, and a primary that starts again all take
// this way.
//
//     trying ─ a majority follows no primary ─> asking ─ a majority has promised ─> fetching ─> leads the new epoch
//        `─ somebody leads: follows that server    `─ a greater epoch was promised: asks again, for one beyond
//
// A server that asks on its own begins with `trying`, which changes nothing on any voter. REPLICAOF NO ONE and FAILOVER begin
// with `asking`: a primary that is asked steps down.
//
// Invariants:
//   1. One server leads in an epoch: a majority has promised it, on the disk, and to that server only.
//   2. Before it leads, it has the most complete data of that majority. Data of a server that is no voter may be from
//      anywhere: it is not compared, but replaced.
//   3. A voter that was killed may lack what it had confirmed. Its promise counts only if there is no majority of others: when
//      all voters have answered, or nothing more came for `kPatienceUs`.
//
// Not here: what a promise means for the server that gives it (voter_group.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "replication/voters.h"

namespace keel::repl {

// Rules that the simulator leaves out one at a time, to show that each is needed.
struct VoterRules {
    bool compares_epochs = true;    // the most complete data is that of the latest epoch
    bool cuts_old_primary = true;   // a promise ends what was confirmed to the old primary
    bool needs_own_record = true;   // a primary's confirmations count once its epoch is in its stream
    bool changes_one_voter = true;  // the next change of the list waits for the one before
};

// What a voter says of itself with its promise.
struct Promise {
    LogEnd end;
    bool is_recovering = false;
};

class Promotion {
  public:
    enum class State : std::uint8_t { idle, trying, asking, fetching };

    class Owner {
      public:
        virtual ~Owner() = default;
        [[nodiscard]] virtual const std::string& own_id() const = 0;
        [[nodiscard]] virtual const VoterList& voters() const = 0;
        [[nodiscard]] virtual std::uint64_t promised_epoch() const = 0;
        // Whether it may lead though nobody asked it to: else it only looks for the primary.
        [[nodiscard]] virtual bool may_stand() const = 0;
        [[nodiscard]] virtual Promise own_promise() const = 0;
        // Follows nobody from now on. False: not now, as all data is being replaced.
        [[nodiscard]] virtual bool leave_primary() = 0;
        // on_promised() follows, when it is on the disk.
        virtual void promise_oneself(std::uint64_t epoch) = 0;
        // on_answer() may follow.
        virtual void ask(const Voter& voter, std::uint64_t epoch, bool only_tries) = 0;
        // Gets what that voter has, and this server lacks: its data ends there, or further on.
        virtual void fetch(const Voter& from, const LogEnd& end) = 0;
        // The data comes, or is being loaded,
        [[nodiscard]] virtual bool is_fetching() const = 0;
        // ... or it has come, and what that voter writes would follow.
        [[nodiscard]] virtual bool is_connected() const = 0;
        // `voters`: the newest list that a majority knows of.
        virtual void lead(std::uint64_t epoch, const VoterList& voters) = 0;
        virtual void follow(const Voter& primary) = 0;
        // It leads an epoch before the one that this server has promised: it has to lead a later one.
        virtual void overtake(const Voter& primary) = 0;
    };

    Promotion(Owner& owner, const Clock& clock, Random& random, const VoterRules& rules)
        : owner_(owner), clock_(clock), random_(random), rules_(rules) {}

    // `only_tries`: unless there is a primary.
    void begin(bool only_tries);
    void cancel() { state_ = State::idle; }
    // Somebody has promised this epoch: the next one has to be greater.
    void note_promised(std::uint64_t epoch) { seen_ = std::max(seen_, epoch); }
    void on_promised();
    void on_answer(const std::string& voter, Bytes line);
    // Several times a second, and when something came.
    void tick();

    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] bool active() const { return state_ != State::idle; }
    // It has begun to ask for promises.
    [[nodiscard]] bool stands() const { return state_ > State::trying; }
    // Voters that it waits for, "host:port, host:port".
    [[nodiscard]] std::string missing() const;
    // Voters that have promised so far, this server included.
    [[nodiscard]] std::size_t promises() const;

  private:
    static constexpr std::int64_t kPatienceUs = 10'000'000;

    void learn(const VoterList& voters);
    void begin_round();
    void ask_others();
    void evaluate();
    void look_at_promises();
    void look_at_fetched();
    void lead();
    void on_promise(const std::string& voter, Bytes words);
    void on_refused(std::uint64_t promised);
    [[nodiscard]] bool is_more(const LogEnd& one, const LogEnd& other) const;

    Owner& owner_;
    const Clock& clock_;
    Random& random_;
    const VoterRules& rules_;
    State state_ = State::idle;
    VoterList voters_;  // the newest list in the data of a voter that answered
    std::uint64_t epoch_ = 0;
    std::uint64_t seen_ = 0;                   // the greatest epoch that somebody has promised
    std::map<std::string, Promise> promises_;  // by voter
    std::int64_t asked_us_ = 0;
    std::int64_t told_us_ = 0;     // the log told of missing promises
    std::int64_t retry_us_ = 0;    // then the next round begins; 0: this one goes on
    std::int64_t changed_us_ = 0;  // the last promise came
    LogEnd wanted_;                // where the most complete data ends
    std::int64_t fetched_us_ = 0;  // something of it came
};

// As INFO names it.
[[nodiscard]] Bytes state_name(Promotion::State state);

}  // namespace keel::repl
