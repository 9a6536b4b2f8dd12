// SPDX-License-Identifier: BSD-3-Clause
//
// How a server of a group with voters becomes primary: after REPLICAOF NO ONE, FAILOVER, a restart, or a timeout.
//
//     pre_vote ─ a majority has no primary ─> candidate ─ a majority has voted ─> catching_up ─> primary of the new epoch
//        `─ there is a primary: replicates from it  `─ a voter has a higher epoch: retries with one above it
//
// A server that starts an election automatically begins with a pre-vote, which changes nothing on any voter. REPLICAOF NO ONE
// and FAILOVER skip it: a primary that is asked for its vote steps down.
//
// Invariants:
//   1. An epoch has at most one primary: a majority has recorded its vote for that server on disk.
//   2. The winner first fetches the newest data of that majority. The data of a candidate that is not a voter is not
//      compared, but replaced.
//   3. A voter that crashed may lack writes that it acknowledged. Its vote counts only if the others are no majority: when
//      all voters have voted, or no further vote has arrived for kVoteWaitUs.
//   4. A voter with less data than it is known to have fsynced was restored from an old disk. Its vote counts only when all
//      voters have voted.
//
// Not here: what a vote means for the voter that casts it (voter_group.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "replication/voters.h"

namespace keel::repl {

// FAILOVER: the replica has this long to become primary.
inline constexpr std::int64_t kHandoverTimeoutUs = 5'000'000;

// Rules that the simulator disables one at a time, to show that each is needed.
struct VoterRules {
    bool compares_epochs = true;         // the newest data is that of the latest epoch
    bool cuts_old_primary = true;        // a vote ends acknowledgements to the old primary
    bool needs_own_record = true;        // acknowledgements count once they include the record that begins the epoch
    bool changes_one_voter = true;       // a change of the list waits for the previous one
    bool changes_on_disk = true;         // ... to be fsynced by a majority
    bool detects_stale_disk = true;      // invariant 4
    bool forwards_addresses = true;      // a voter sends its candidate the address of a voter that contacts it
    bool relays_vote_request = true;     // ... and relays the request to voters whose address the candidate lacks
    bool removes_departed = true;        // a voter that has discarded its id is removed from the list,
    bool checks_departure_epoch = true;  // ... unless it had voted for a successor of this primary
    // Consistency levels and session reads.
    bool confirms_reads = true;         // a read waits for a majority, or needs a lease
    bool reads_wait_for_writes = true;  // a read waits until the writes that it saw are confirmed at its level
    bool strong_needs_disk = true;      // STRONG counts fsynced offsets
    bool keeps_lease_promise = true;    // a voter casts no vote while its promise lasts,
    bool remembers_lease = true;        // ... also after a restart
    bool confirms_echo = true;         // a primary answers a request for an echo only after a majority has confirmed it
    bool checks_token_history = true;  // a token is compared with the history, not only with its end
};

// What a voter reports with its vote.
struct Vote {
    LogEnd end;
    bool is_recovering = false;
};

class Election {
  public:
    enum class State : std::uint8_t { idle, pre_vote, candidate, catching_up };
    enum class Reason : std::uint8_t {
        no_primary,  // begins with a pre-vote
        requested,
        handover,  // requested by FAILOVER; falls back to a pre-vote when the primary has given up
    };

    class Owner {
      public:
        virtual ~Owner() = default;
        [[nodiscard]] virtual const std::string& own_id() const = 0;
        [[nodiscard]] virtual const VoterList& voters() const = 0;
        [[nodiscard]] virtual Address address_of(const Voter& voter) const = 0;
        [[nodiscard]] virtual const SyncedOffsets& synced_offsets() const = 0;
        [[nodiscard]] virtual std::uint64_t voted_epoch() const = 0;
        // Whether it may become a candidate automatically. If not, the pre-vote only looks for the primary.
        [[nodiscard]] virtual bool is_eligible() const = 0;
        [[nodiscard]] virtual Vote own_vote() const = 0;
        // Stops replicating. False: not now, as a snapshot is being loaded.
        [[nodiscard]] virtual bool leave_primary() = 0;
        // on_own_vote_saved() follows.
        virtual void vote_for_self(std::uint64_t epoch) = 0;
        // on_answer() may follow.
        virtual void request_vote(const Voter& voter, std::uint64_t epoch, bool pre_vote) = 0;
        // Replicates from that voter, whose data ends at `end` or later.
        virtual void fetch(const Voter& from, const LogEnd& end) = 0;
        // The data is being received or loaded,
        [[nodiscard]] virtual bool is_fetching() const = 0;
        // ... or the link to that voter is up.
        [[nodiscard]] virtual bool is_connected() const = 0;
        // `voters`: the newest list that a majority has.
        virtual void become_leader(std::uint64_t epoch, const VoterList& voters) = 0;
        virtual void follow(const Address& primary) = 0;
        // That primary leads an epoch below this server's vote, and must be elected for a higher one.
        virtual void report_higher_epoch(const Voter& primary) = 0;
    };

    Election(Owner& owner, const Clock& clock, Random& random, const VoterRules& rules)
        : owner_(owner), clock_(clock), random_(random), rules_(rules) {}

    void begin(Reason reason);
    void cancel() { state_ = State::idle; }
    // A voter has voted in this epoch, so the next round needs a higher one.
    void observe_epoch(std::uint64_t epoch) { highest_epoch_ = std::max(highest_epoch_, epoch); }
    void on_own_vote_saved();
    void on_save_failed();
    void on_answer(const std::string& voter, Bytes line);
    // Several times a second, and after each answer.
    void tick();

    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] bool active() const { return state_ != State::idle; }
    [[nodiscard]] bool is_candidate() const { return state_ > State::pre_vote; }
    // Voters whose vote is missing or does not count: "host:port, host:port".
    [[nodiscard]] std::string missing() const;
    // Votes so far, this server's included.
    [[nodiscard]] std::size_t vote_count() const;

  private:
    static constexpr std::int64_t kVoteWaitUs = 10'000'000;

    void learn(const VoterList& voters);
    void begin_round();
    void withdraw(Bytes why);
    void request_votes();
    void evaluate();
    [[nodiscard]] bool has_stale_disk(const std::string& voter) const;
    [[nodiscard]] bool has_quorum() const;
    void count_votes();
    void check_catch_up();
    void win();
    void handle_vote(const std::string& voter, Bytes words);
    void handle_rejection(std::uint64_t voted_epoch);
    void handle_known_primary(const std::string& voter, Bytes words);
    void warn_of_missing_votes();
    [[nodiscard]] bool is_newer(const LogEnd& one, const LogEnd& other) const;

    Owner& owner_;
    const Clock& clock_;
    Random& random_;
    const VoterRules& rules_;
    State state_ = State::idle;
    VoterList voters_;      // the newest list among the answers
    SyncedOffsets synced_;  // merged from the answers
    std::uint64_t epoch_ = 0;
    std::uint64_t highest_epoch_ = 0;    // that any voter has voted in
    std::map<std::string, Vote> votes_;  // by voter id
    std::int64_t requested_us_ = 0;
    std::int64_t warned_us_ = 0;
    std::int64_t retry_us_ = 0;     // when the next round begins; 0: this one continues
    std::int64_t deadline_us_ = 0;  // of a handover; 0: none
    std::int64_t voted_us_ = 0;     // when the last vote arrived
    LogEnd newest_;                 // where the newest data ends
    std::int64_t fetched_us_ = 0;   // when some of it last arrived
};

// As INFO names it.
[[nodiscard]] Bytes state_name(Election::State state);

}  // namespace keel::repl
