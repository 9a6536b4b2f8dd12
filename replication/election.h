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
// A candidate that would delay writes by a full resync yields: it asks a better voter to start an election. It continues its
// own meanwhile, because that voter may be unable to lead. A voter that accepts no new connections or sends no snapshot
// can win such an election but never gets a majority, so the next election first tries to do without its vote.
//
// Invariants:
//   1. An epoch has at most one primary: a majority has recorded its vote for that server on disk.
//   2. The winner first fetches the newest data of that majority. The data of a candidate that is not a voter is not
//      compared, but replaced.
//   3. A voter that crashed may lack writes that it acknowledged. Its vote counts only if the others are no majority: when
//      all voters have voted, or no further vote has arrived for kVoteWaitUs.
//   4. A voter with less data than it is known to have fsynced was restored from an old disk. Its vote counts only when all
//      voters have voted.
//   5. Data that was modified outside the stream does not win while a voter with unmodified data could catch up, or a
//      missing voter could bring that one up to date. Diverged data does not win while any vote is missing.
//   6. The target of a FAILOVER also waits for the primary's vote, and so gets its whole stream. That includes writes that
//      the primary accepted after it had given up. The wait is short, because the primary may have failed meanwhile.
//
// Not here: what a vote means for the voter that casts it (voter_group.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "replication/voter_messages.h"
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
    bool saves_new_voter = true;         // a new voter counts once the primary's voter file lists it
    bool detects_stale_disk = true;      // invariant 4
    bool detects_foreign_disk = true;    // data from before a voter joined the group has no position in it
    bool forwards_addresses = true;      // a voter sends its candidate the address of a voter that contacts it
    bool relays_vote_request = true;     // ... and relays the request to voters whose address the candidate lacks
    bool removes_departed = true;        // a voter that has discarded its id is removed from the list,
    bool checks_departure_epoch = true;  // ... unless it had voted for a successor of this primary
    bool reports_modified = true;        // invariant 5
    bool awaits_primary_vote = true;     // invariant 6
    bool expires_handover = true;        // the request of a FAILOVER that has timed out starts no election
    bool waits_for_all_peers = true;     // group_search.h: invariant 1,
    bool founder_refuses_writes = true;  // ... 2
    bool protects_peer_data = true;      // ... and 3
    // Availability.
    bool yields = true;                // a candidate that needs a full resync yields
    bool skips_silent_voter = true;    // ... to a voter that still answers
    bool avoids_unreachable = true;    // ... and not twice to one that it cannot connect to
    bool hands_over = true;            // a primary whose disk fails hands its role over
    bool ignores_lone_primary = true;  // a primary without a majority does not prevent an election
    bool waits_after_resync = true;    // ... unless a full resync that restores its majority has just ended
    bool resumes_own_election = true;  // a primary that has given up an election starts another
    // Consistency levels and session reads.
    bool confirms_reads = true;         // a read waits for a majority, or needs a lease
    bool reads_wait_for_writes = true;  // a read waits until the writes that it saw are confirmed at its level
    bool strong_needs_disk = true;      // STRONG counts fsynced offsets
    bool keeps_lease_promise = true;    // a voter casts no vote while its promise lasts,
    bool remembers_lease = true;        // ... also after a restart
    bool confirms_echo = true;         // a primary answers a request for an echo only after a majority has confirmed it
    bool checks_token_history = true;  // a token is compared with the history, not only with its end
};

// The state of replication, as far as it matters to elections.
struct LinkStatus {
    bool is_up = false;
    bool is_waiting = false;          // for a snapshot, from a server that sends keepalives
    bool is_resyncing = false;        // a snapshot is being received or loaded
    bool has_progress = false;        // data has arrived recently, or is being loaded
    bool has_diverged = false;        // the data may lack writes of its own stream, until a full resync
    std::uint64_t backlog_start = 0;  // a voter below this offset would need a full resync from this server
    bool is_out_of_memory = false;    // it has stopped, because the primary's data does not fit

    [[nodiscard]] bool is_resync_advancing() const { return is_resyncing && has_progress; }
};

// Whether a server may become a candidate automatically.
enum class Candidacy : std::uint8_t {
    none,
    by_cluster,  // it must first win the cluster's election
    automatic,
};

class Election {
  public:
    enum class State : std::uint8_t { idle, pre_vote, candidate, catching_up };
    enum class Reason : std::uint8_t {
        no_primary,  // begins with a pre-vote
        requested,
        handover,   // requested by FAILOVER; falls back to a pre-vote when the primary has given up
        successor,  // another candidate has yielded
    };

    class Owner {
      public:
        virtual ~Owner() = default;
        [[nodiscard]] virtual const std::string& own_id() const = 0;
        [[nodiscard]] virtual const VoterList& voters() const = 0;
        [[nodiscard]] virtual Address address_of(const Voter& voter) const = 0;
        [[nodiscard]] virtual const SyncedOffsets& synced_offsets() const = 0;
        [[nodiscard]] virtual std::uint64_t voted_epoch() const = 0;
        // Unless it is automatic, the pre-vote only looks for the primary.
        [[nodiscard]] virtual Candidacy candidacy() const = 0;
        [[nodiscard]] virtual Vote own_vote() const = 0;
        // Stops replicating. False: not now, as a snapshot is being loaded.
        [[nodiscard]] virtual bool leave_primary() = 0;
        // on_own_vote_saved() follows.
        virtual void vote_for_self(std::uint64_t epoch) = 0;
        // on_answer() may follow.
        virtual void send(VoterRequest::Kind kind, std::uint64_t epoch, const Voter& voter) = 0;
        // Replicates from the voter that cast this vote.
        virtual void fetch(const Voter& from, const Vote& vote) = 0;
        [[nodiscard]] virtual LinkStatus link_status() const = 0;
        // `voters`: the newest list that a majority has.
        virtual void become_leader(std::uint64_t epoch, const VoterList& voters) = 0;
        virtual void follow(const Address& primary) = 0;
        // That primary leads an epoch below this server's vote, and must be elected for a higher one.
        virtual void report_higher_epoch(const Voter& primary) = 0;
    };

    Election(Owner& owner, const Clock& clock, Random& random, const VoterRules& rules)
        : owner_(owner), clock_(clock), random_(random), rules_(rules) {}

    void begin(Reason reason);
    void cancel() {
        state_ = State::idle;
        nominated_until_us_ = 0;
    }
    // FAILOVER: the primary asks whether this server could take over, and then asks it to. False: that came too late.
    void note_handover_probe() { probed_us_ = clock_.steady_us(); }
    [[nodiscard]] bool accept_handover(const std::string& primary);
    // Cluster mode: the voters need a new primary, so this replica should start the cluster's election. A nomination
    // expires unless it is repeated.
    void nominate() { nominated_until_us_ = clock_.steady_us() + kNominationUs; }
    [[nodiscard]] bool is_nominated() const { return clock_.steady_us() < nominated_until_us_; }
    // A voter has voted in this epoch, so the next round needs a higher one.
    void observe_epoch(std::uint64_t epoch) { highest_epoch_ = std::max(highest_epoch_, epoch); }
    void on_own_vote_saved();
    void on_save_failed();
    void on_answer(const std::string& voter, const VoterAnswer& answer);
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
    static constexpr std::int64_t kNominationUs = 2'000'000;

    void learn(const VoterList& voters);
    void begin_round();
    void withdraw(Bytes why);
    void request_votes();
    void evaluate();
    [[nodiscard]] bool has_stale_disk(const std::string& voter) const;
    [[nodiscard]] bool has_quorum() const;
    [[nodiscard]] bool is_complete(const std::string& voter) const;
    [[nodiscard]] std::size_t count_complete(const LogEnd& least) const;
    template <typename Filter>
    [[nodiscard]] const Voter* find_newest(Filter filter) const;
    void count_votes();
    [[nodiscard]] bool defers_to_unmodified(const Voter* source);
    [[nodiscard]] bool defers_to_majority();
    [[nodiscard]] bool awaits_primary_vote();
    [[nodiscard]] const Voter* find_substitute(const LogEnd& least) const;
    void yield_to(const Voter& voter, Bytes why);
    void send_heartbeats();
    void check_catch_up();
    void win();
    [[nodiscard]] bool postpones_vote_of(const std::string& voter) const;
    void handle_pre_vote(const std::string& voter, const VoterList& voters);
    void handle_vote(const std::string& voter, const VoteGranted& granted);
    void handle_rejection(std::uint64_t voted_epoch);
    void handle_known_primary(const std::string& voter, const KnownPrimary& primary);
    void warn_of_missing_votes();
    [[nodiscard]] bool is_newer(const LogEnd& one, const LogEnd& other) const;

    Owner& owner_;
    const Clock& clock_;
    Random& random_;
    const VoterRules& rules_;
    State state_ = State::idle;
    Reason reason_ = Reason::no_primary;
    VoterList voters_;      // the newest list among the answers
    SyncedOffsets synced_;  // merged from the answers
    std::uint64_t epoch_ = 0;
    std::uint64_t highest_epoch_ = 0;    // that any voter has voted in
    std::map<std::string, Vote> votes_;  // by voter id
    std::map<std::string, std::int64_t> answered_us_;
    std::int64_t round_began_us_ = 0;
    std::int64_t requested_us_ = 0;
    std::int64_t warned_us_ = 0;
    std::int64_t retry_us_ = 0;     // when the next round begins; 0: this one continues
    std::int64_t deadline_us_ = 0;  // of a handover; 0: none
    std::int64_t voted_us_ = 0;     // when the last vote arrived
    std::int64_t heartbeat_us_ = 0;
    std::int64_t yielded_us_ = 0;           // 0: not in this round
    std::set<std::string> ineligible_;      // voters that have refused a yield in this round,
    std::set<std::string> older_releases_;  // ... because they do not know the request
    int rejections_ = 0;  // each doubles the backoff, which must outgrow the time that a vote takes on a slow disk
    std::int64_t nominated_until_us_ = 0;
    // Voters from which this server has failed to fetch, and where its own data ended then.
    std::map<std::string, LogEnd> unreached_;

    // During a FAILOVER.
    std::optional<std::int64_t> probed_us_;
    std::string old_primary_;  // its voter id; empty: it cannot vote

    // While catching up.
    Voter source_;
    std::int64_t fetch_began_us_ = 0;
    std::int64_t waiting_since_us_ = 0;
    std::int64_t fetched_us_ = 0;  // when the source last sent something
    int failed_fetches_ = 0;       // each doubles the timeout, so that a slow source is not abandoned forever
};

// As INFO names it.
[[nodiscard]] Bytes state_name(Election::State state);

}  // namespace keel::repl
