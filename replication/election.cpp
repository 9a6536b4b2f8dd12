// SPDX-License-Identifier: BSD-3-Clause
#include "replication/election.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kResendUs = 400'000;
constexpr std::int64_t kFirstBackoffUs = 150'000;
constexpr std::int64_t kFetchTimeoutUs = 5'000'000;
constexpr int kMaxTimeoutDoublings = 5;
// A candidate yields after it has fetched for so long: soon if it chose itself, later if it was chosen.
constexpr std::int64_t kEarlyYieldUs = 300'000;
constexpr std::int64_t kLateYieldUs = 5'000'000;
// The time that a voter gets to take over from a candidate that could win now.
constexpr std::int64_t kTakeoverUs = 1'000'000;
// The time that the other voters get to form a majority without an unreachable one.
constexpr std::int64_t kPostponedVoteUs = 2'000'000;
// How long the target of a FAILOVER that has a majority waits for the primary's vote.
constexpr std::int64_t kPrimaryVoteUs = 2'000'000;
// How long a candidate that has a majority without its source waits for that source to begin a snapshot.
constexpr std::int64_t kSnapshotWaitUs = 15'000'000;

}  // namespace

Bytes state_name(Election::State state) {
    switch (state) {
        case Election::State::idle: return "none";
        case Election::State::pre_vote: return "looking-for-primary";
        case Election::State::candidate: return "asking-voters";
        case Election::State::catching_up: return "fetching-data";
    }
    return "none";
}

void Election::begin(Reason reason) {
    if (reason == Reason::requested) {
        reason_ = reason;
        deadline_us_ = 0;
    }
    if (active() && (reason == Reason::no_primary || is_candidate())) return;
    state_ = reason == Reason::no_primary ? State::pre_vote : State::candidate;
    reason_ = reason;
    nominated_until_us_ = 0;
    failed_fetches_ = rejections_ = 0;
    deadline_us_ = reason == Reason::handover ? clock_.steady_us() + kHandoverTimeoutUs : 0;
    log_notice("Starting {} among {} voters", is_candidate() ? "an election" : "a pre-vote",
               owner_.voters().all.size());
    begin_round();
}

bool Election::accept_handover(const std::string& primary) {
    // A candidate of an earlier release yields with this request, and sends no probe.
    const std::optional<std::int64_t> probed_us = std::exchange(probed_us_, std::nullopt);
    if (probed_us && clock_.steady_us() - *probed_us >= kHandoverTimeoutUs && rules_.expires_handover) return false;
    old_primary_ = primary;
    return true;
}

void Election::learn(const VoterList& voters) {
    if (voters.place > voters_.place) voters_ = voters;
}

void Election::begin_round() {
    KEEL_CHECK(active());
    voters_ = owner_.voters();
    synced_ = owner_.synced_offsets();
    votes_.clear();
    answered_us_.clear();
    retry_us_ = yielded_us_ = 0;
    ineligible_.clear();
    older_releases_.clear();
    round_began_us_ = voted_us_ = heartbeat_us_ = clock_.steady_us();
    epoch_ = std::max(highest_epoch_, owner_.voted_epoch()) + 1;
    if (state_ != State::pre_vote) {
        state_ = State::candidate;
        if (owner_.leave_primary()) return owner_.vote_for_self(epoch_);
        retry_us_ = voted_us_ + kResendUs;
        return;
    }
    votes_.emplace(owner_.own_id(), owner_.own_vote());
    request_votes();
}

// A request that cannot be met now must not depose a working primary later.
void Election::withdraw(Bytes why) {
    KEEL_CHECK(is_candidate());
    log_warning("Giving up the election for epoch {}: {}. Looking for the current primary", epoch_, why);
    if (state_ == State::catching_up) static_cast<void>(owner_.leave_primary());  // ends the fetch
    state_ = State::pre_vote;
    reason_ = Reason::no_primary;
    deadline_us_ = 0;
    begin_round();
}

void Election::on_own_vote_saved() {
    if (state_ != State::candidate || votes_.contains(owner_.own_id())) return;
    votes_.emplace(owner_.own_id(), owner_.own_vote());
    request_votes();
    evaluate();
}

void Election::on_save_failed() {
    if (state_ == State::candidate && !votes_.contains(owner_.own_id())) withdraw("the voter file cannot be written");
}

void Election::request_votes() {
    requested_us_ = clock_.steady_us();
    const std::vector<Voter> all = voters_.all;  // an answer may change the list
    for (const Voter& voter : all) {
        if (voter.id != owner_.own_id() && !votes_.contains(voter.id))
            owner_.send(state_ == State::pre_vote ? VoterRequest::Kind::pre_vote : VoterRequest::Kind::vote, epoch_,
                        voter);
    }
}

std::size_t Election::vote_count() const {
    const auto& all = voters_.all;
    return static_cast<std::size_t>(
        std::count_if(all.begin(), all.end(), [this](const Voter& voter) { return votes_.contains(voter.id); }));
}

std::string Election::missing() const {
    std::string out;
    for (const Voter& voter : voters_.all) {
        if (votes_.contains(voter.id) && !has_stale_disk(voter.id)) continue;
        const Address address = owner_.address_of(voter);
        out += fmt::format("{}{}:{}", out.empty() ? "" : ", ", address.host, address.port);
    }
    return out;
}

void Election::on_answer(const std::string& voter, const VoterAnswer& answer) {
    if (!active() || retry_us_ != 0) return;
    answered_us_[voter] = clock_.steady_us();
    if (const auto* const synced = std::get_if<SyncedOffsets>(&answer)) return synced_.merge(*synced);
    if (const auto* const granted = std::get_if<VoteGranted>(&answer)) return handle_vote(voter, *granted);
    if (std::holds_alternative<DiskFailure>(answer) && voter == old_primary_) {
        old_primary_.clear();
        return evaluate();
    }
    if (const auto* const rejected = std::get_if<VoteRejected>(&answer)) {
        handle_rejection(rejected->voted_epoch);
        // Of two candidates that reject each other, the one with the lower id retries first.
        if (retry_us_ != 0 && voter < owner_.own_id()) retry_us_ += kFirstBackoffUs << rejections_;
        return;
    }
    if (yielded_us_ != 0 && (has_code(answer, AnswerCode::ineligible) || is_error(answer))) ineligible_.insert(voter);
    if (yielded_us_ != 0 && is_error(answer)) older_releases_.insert(voter);
    if (state_ != State::pre_vote) return;
    if (const auto* const primary = std::get_if<KnownPrimary>(&answer)) return handle_known_primary(voter, *primary);
    if (const auto* const granted = std::get_if<PreVoteGranted>(&answer)) handle_pre_vote(voter, granted->voters);
}

void Election::handle_pre_vote(const std::string& voter, const VoterList& voters) {
    votes_.try_emplace(voter);
    if (voters.place > voters_.place) {
        learn(voters);
        // The majority may now need a new voter, and the next round begins with this server's own list again.
        if (vote_count() < voters_.majority()) request_votes();
    }
    evaluate();
}

void Election::handle_known_primary(const std::string& voter, const KnownPrimary& primary) {
    std::optional<Address> address = primary.address;
    const Voter* const sender = voters_.find(voter);
    if (address && address->host.empty() && sender != nullptr) address->host = owner_.address_of(*sender).host;
    learn(primary.voters);
    // This primary has voted for itself in a later epoch and given up. Only another election restores its majority.
    if (primary.id == owner_.own_id() && primary.epoch < owner_.voted_epoch() && rules_.resumes_own_election) {
        votes_.try_emplace(voter);
        return evaluate();
    }
    if (!address || address->host.empty() || primary.id.empty() || primary.id == owner_.own_id()) return;
    if (primary.epoch < owner_.voted_epoch()) return owner_.report_higher_epoch({primary.id, *address});
    log_notice("{}:{} is the primary of epoch {}: replicating from it", address->host, address->port, primary.epoch);
    cancel();
    owner_.follow(*address);
}

// This server has failed to fetch from the voter, and has received nothing since. Ignoring a vote is as safe as losing
// it, and the request is repeated.
bool Election::postpones_vote_of(const std::string& voter) const {
    const auto found = unreached_.find(voter);
    const bool is_needed = vote_count() + 1 >= voters_.all.size() && count_complete({}) < voters_.majority();
    return found != unreached_.end() && found->second == owner_.own_vote().end && !is_needed &&
           clock_.steady_us() - round_began_us_ < kPostponedVoteUs && rules_.avoids_unreachable;
}

void Election::handle_vote(const std::string& voter, const VoteGranted& granted) {
    if (!is_candidate() || granted.epoch != epoch_) return;
    const Vote& vote = granted.vote;
    if (state_ == State::catching_up) {  // too late to choose the source, but this voter may take over
        votes_.try_emplace(voter, vote);
        return;
    }
    learn(granted.voters);  // a majority without a postponed vote may need the voters of its list
    if (postpones_vote_of(voter)) return;
    // This server has won the epoch before, and was restored from a disk that does not show it.
    if (vote.end.epoch >= epoch_) return handle_rejection(vote.end.epoch);
    votes_.insert_or_assign(voter, vote);
    voted_us_ = clock_.steady_us();
    evaluate();
}

void Election::handle_rejection(std::uint64_t voted_epoch) {
    observe_epoch(voted_epoch);
    if (voted_epoch < epoch_ || state_ == State::catching_up) return;
    retry_us_ = clock_.steady_us() + 1 +
                static_cast<std::int64_t>(random_.below(std::uint64_t{kFirstBackoffUs} << rejections_));
    rejections_ = std::min(rejections_ + 1, kMaxTimeoutDoublings);
}

void Election::evaluate() {
    if (state_ == State::pre_vote) {
        if (vote_count() < voters_.majority()) return;
        const Candidacy candidacy = owner_.candidacy();
        if (candidacy == Candidacy::by_cluster) nominate();
        if (candidacy != Candidacy::automatic) return;
        state_ = State::candidate;
        return begin_round();
    }
    if (state_ == State::candidate) count_votes();
}

bool Election::is_newer(const LogEnd& one, const LogEnd& other) const {
    return rules_.compares_epochs ? one > other : one.offset > other.offset;
}

bool Election::has_stale_disk(const std::string& voter) const {
    const auto vote = votes_.find(voter);
    return rules_.detects_stale_disk && is_candidate() && vote != votes_.end() && vote->second.end < synced_.of(voter);
}

// The voter has voted, and its stream has every write that it acknowledged.
bool Election::is_complete(const std::string& voter) const {
    const auto vote = votes_.find(voter);
    return vote != votes_.end() && !vote->second.is_recovering && !has_stale_disk(voter);
}

std::size_t Election::count_complete(const LogEnd& least) const {
    return static_cast<std::size_t>(std::count_if(voters_.all.begin(), voters_.all.end(), [&](const Voter& voter) {
        return is_complete(voter.id) && votes_.at(voter.id).end >= least;
    }));
}

// Invariants 3 and 4.
bool Election::has_quorum() const {
    if (count_complete({}) >= voters_.majority() || vote_count() == voters_.all.size()) return true;
    const auto usable = std::count_if(voters_.all.begin(), voters_.all.end(), [this](const Voter& voter) {
        return votes_.contains(voter.id) && !has_stale_disk(voter.id);
    });
    return std::cmp_greater_equal(usable, voters_.majority()) && clock_.steady_us() - voted_us_ >= kVoteWaitUs;
}

// The voter with the newest data, among those whose id passes the filter. In a tie, unmodified data comes first, and then
// this server's.
template <typename Filter>
const Voter* Election::find_newest(Filter filter) const {
    const Voter* newest = nullptr;
    Vote best;
    for (const auto& [id, vote] : votes_) {
        const Voter* const voter = voters_.find(id);
        if (voter == nullptr || vote.end == LogEnd{} || !filter(id)) continue;
        const bool wins_tie = vote.is_modified == best.is_modified ? id == owner_.own_id() : best.is_modified;
        if (newest != nullptr && (wins_tie ? is_newer(best.end, vote.end) : !is_newer(vote.end, best.end))) continue;
        newest = voter;
        best = vote;
    }
    return newest;
}

void Election::count_votes() {
    const std::string& own_id = owner_.own_id();
    if (!votes_.contains(own_id) || !has_quorum() || awaits_primary_vote()) return;
    votes_[own_id] = owner_.own_vote();
    const bool has_complete_majority = count_complete({}) >= voters_.majority();
    // That majority has every acknowledged write. What only a crashed voter has would cost a full resync.
    const bool skips_crashed = has_complete_majority && reason_ != Reason::requested && rules_.yields;
    const Voter* const source =
        find_newest([&](const std::string& id) { return !skips_crashed || id == own_id || is_complete(id); });
    // Servers that have not completed their first sync must not replace a missing voter, which has the only copy.
    if (source == nullptr && voters_.place == LogEnd{} && vote_count() < voters_.all.size()) return;
    const bool has_newest = source == nullptr || source->id == own_id;
    if (defers_to_unmodified(source) || (has_newest && skips_crashed && defers_to_majority())) return;
    if (!has_complete_majority)
        log_warning("Too many voters crashed or lost data: recent writes acknowledged by WAIT may be lost");
    if (has_newest) return win();
    source_ = {source->id, owner_.address_of(*source)};
    log_notice("Voter {}:{} has the newest data: synchronizing with it", source_.address.host, source_.address.port);
    fetched_us_ = fetch_began_us_ = waiting_since_us_ = clock_.steady_us();
    owner_.fetch(source_, votes_.at(source_.id));
    state_ = State::catching_up;
}

// Invariant 6.
bool Election::awaits_primary_vote() {
    if (reason_ != Reason::handover || voters_.find(old_primary_) == nullptr || votes_.contains(old_primary_))
        return false;
    const std::int64_t end_us = voted_us_ + kPrimaryVoteUs;
    deadline_us_ = std::max(deadline_us_, end_us + kTakeoverUs);  // this server could have won in time
    return clock_.steady_us() < end_us && rules_.awaits_primary_vote;
}

// Invariant 5. This server would probably evict again as the primary, so it fetches unmodified data only if no other voter
// takes over. If the unmodified data is older, its voter must lead, since only a candidate fetches the rest of the stream.
bool Election::defers_to_unmodified(const Voter* source) {
    if (!votes_.at(owner_.own_id()).is_modified || source == nullptr) return false;
    constexpr Bytes kWhy = "this server's data was modified locally. If no voter takes over, promote that one";
    const bool has_waited = clock_.steady_us() - voted_us_ >= kVoteWaitUs;
    const Voter* const substitute = find_substitute({});
    if (!votes_.at(source->id).is_modified) {
        if (substitute == nullptr || has_waited) return false;
        yield_to(*substitute, kWhy);
        return true;
    }
    const Voter* const intact = find_newest([this](const std::string& id) { return !votes_.at(id).is_modified; });
    // A candidate yields to modified data only after it has failed to catch up.
    if (intact != nullptr && reason_ != Reason::successor &&
        votes_.at(intact->id).end.offset >= owner_.link_status().backlog_start) {
        yield_to(substitute != nullptr ? *substitute : *intact, kWhy);
        return true;
    }
    const bool needs_all_votes = intact != nullptr || !has_waited || owner_.link_status().has_diverged;
    if (needs_all_votes && vote_count() < voters_.all.size()) return true;
    log_warning(
        "No voter with unmodified data can catch up: local writes and evictions become part of the group's data, "
        "and commands that failed on this server are lost");
    return false;
}

// A server has no backlog after a crash, so each voter that lacks its last write would need a full resync.
bool Election::defers_to_majority() {
    const Vote& own = votes_.at(owner_.own_id());
    if (reason_ != Reason::no_primary || !own.is_recovering || count_complete(own.end) + 1 >= voters_.majority())
        return false;
    if (clock_.steady_us() - voted_us_ >= kTakeoverUs) return false;
    const Voter* const successor = find_newest([this](const std::string& id) {
        return is_complete(id) && !votes_.at(id).is_modified && !ineligible_.contains(id);
    });
    if (successor != nullptr) yield_to(*successor, "the other voters would need a full resync from this server");
    return successor != nullptr;
}

// The other voter with the newest unmodified data beyond `least`, among those that have not refused to take over.
// One that has stopped answering heartbeats comes last.
const Voter* Election::find_substitute(const LogEnd& least) const {
    constexpr std::int64_t kSilenceUs = 3'000'000;
    const auto is_suitable = [&](const std::string& id) {
        const Vote& vote = votes_.at(id);
        return id != owner_.own_id() && !vote.is_modified && vote.end > least && !ineligible_.contains(id);
    };
    const Voter* const responsive = find_newest([&](const std::string& id) {
        return is_suitable(id) && clock_.steady_us() - answered_us_.at(id) < kSilenceUs;
    });
    return responsive != nullptr && rules_.skips_silent_voter ? responsive : find_newest(is_suitable);
}

void Election::yield_to(const Voter& voter, Bytes why) {
    KEEL_CHECK(is_candidate() && voter.id != owner_.own_id());
    const std::int64_t now_us = clock_.steady_us();
    if (yielded_us_ != 0 && now_us - yielded_us_ < kResendUs) return;
    if (std::exchange(yielded_us_, now_us) == 0)
        log_warning("Asking voter {}:{} to become primary instead: {}", voter.address.host, voter.address.port, why);
    owner_.send(older_releases_.contains(voter.id) ? VoterRequest::Kind::transfer : VoterRequest::Kind::yield, epoch_,
                voter);
}

// Voters start no election of their own while they get these. A candidate that is stuck stops sending them.
void Election::send_heartbeats() {
    const std::int64_t now_us = clock_.steady_us();
    const bool is_stuck =
        state_ == State::candidate ? now_us - voted_us_ >= kVoteWaitUs : now_us - fetched_us_ >= kResendUs;
    if (is_stuck || now_us - heartbeat_us_ < kResendUs) return;
    heartbeat_us_ = now_us;
    for (const Voter& voter : voters_.all) {
        if (votes_.contains(voter.id) && voter.id != owner_.own_id())
            owner_.send(VoterRequest::Kind::pre_vote, epoch_, voter);
    }
}

void Election::win() {
    KEEL_CHECK(is_candidate() && votes_.contains(owner_.own_id()));
    if (owner_.voted_epoch() != epoch_) return withdraw("a later epoch has begun");
    cancel();
    owner_.become_leader(epoch_, voters_);
}

void Election::check_catch_up() {
    const std::int64_t now_us = clock_.steady_us();
    const LinkStatus link = owner_.link_status();
    const Vote own = owner_.own_vote();
    const bool accepts_modified = votes_.at(owner_.own_id()).is_modified && votes_.at(source_.id).is_modified;
    if (link.is_up && own.is_modified && !accepts_modified) return begin_round();  // it was modified during the fetch
    if (link.is_up && !is_newer(votes_.at(source_.id).end, own.end)) return win();
    // A PSYNC that the source refuses also waits for a moment.
    if (!link.is_waiting) waiting_since_us_ = now_us;
    if (now_us - waiting_since_us_ >= kResendUs || link.has_progress) fetched_us_ = now_us;
    // Another candidate would wait for the missing votes again.
    const bool has_waited = count_complete({}) < voters_.majority() && vote_count() < voters_.all.size();
    const std::int64_t limit_us = has_waited                      ? kVoteWaitUs
                                  : reason_ == Reason::no_primary ? kEarlyYieldUs
                                                                  : kLateYieldUs;
    if (!link.is_up && now_us - fetch_began_us_ >= limit_us && rules_.yields) {
        const Voter* substitute = find_substitute(own.end);
        const bool is_refused = votes_.at(source_.id).is_modified && now_us - fetched_us_ >= kFetchTimeoutUs / 2;
        if (substitute == nullptr && is_refused) substitute = &source_;
        const bool is_reached = link.is_resyncing || link.has_progress || votes_.at(source_.id).is_modified;
        if (is_reached)
            unreached_.erase(source_.id);
        else if (substitute != nullptr && substitute->id == source_.id)
            unreached_.insert_or_assign(source_.id, own.end);
        if (substitute != nullptr) {
            yield_to(*substitute, is_reached || link.is_waiting
                                      ? "it has newer data, and this server needs a full resync"
                                      : "it has newer data, which this server has not been able to fetch");
        }
    }
    // The source may be busy with a long BGSAVE, or unable to fork.
    if (now_us - waiting_since_us_ >= kSnapshotWaitUs && rules_.avoids_unreachable) {
        const auto others = std::ranges::count_if(voters_.all, [this](const Voter& voter) {
            return voter.id != source_.id && is_complete(voter.id) && !votes_.at(voter.id).is_modified;
        });
        const bool was_rejected = highest_epoch_ >= epoch_;  // that voter can vote only in another round
        if (std::cmp_greater_equal(others, voters_.majority()) || was_rejected) {
            log_warning("The voter with the newest data sends no snapshot: restarting the election");
            unreached_.insert_or_assign(source_.id, own.end);
            return begin_round();
        }
        if (now_us - requested_us_ >= kResendUs) request_votes();
    }
    if (now_us - fetched_us_ < (kFetchTimeoutUs << failed_fetches_)) return;
    failed_fetches_ = std::min(failed_fetches_ + 1, kMaxTimeoutDoublings);
    log_warning("Lost the voter with the newest data: restarting the election");
    begin_round();
}

void Election::warn_of_missing_votes() {
    warned_us_ = clock_.steady_us();
    for (const Voter& voter : voters_.all) {
        if (!has_stale_disk(voter.id)) continue;
        log_warning("The vote of {}:{} does not count: it has less data than it had fsynced, as after a restore",
                    voter.address.host, voter.address.port);
    }
    const Voter* const intact = find_newest([this](const std::string& id) { return !votes_.at(id).is_modified; });
    if (intact != nullptr && owner_.own_vote().is_modified) {
        return log_warning(
            "Cannot become primary: this server's data differs, and there is no vote from {}. If they are lost for "
            "good, run CONFIG SET consistency-voters 0 and REPLICAOF NO ONE on {}:{}, whose data is unmodified but "
            "may lack the last writes",
            missing(), intact->address.host, intact->address.port);
    }
    log_warning(
        "Cannot become primary without a majority of the voters; no vote from {}. If they are lost for good, CONFIG "
        "SET consistency-voters 0 promotes this server with the data that it has",
        missing());
}

void Election::tick() {
    if (!active()) return;
    const std::int64_t now_us = clock_.steady_us();
    if (is_candidate() && retry_us_ == 0) send_heartbeats();
    if (state_ == State::catching_up) return check_catch_up();
    if (state_ == State::candidate && deadline_us_ != 0 && now_us >= deadline_us_)
        return withdraw("FAILOVER timed out");
    if (retry_us_ != 0) {
        if (now_us >= retry_us_) begin_round();
        return;
    }
    if (now_us - requested_us_ >= kResendUs) {
        if (state_ == State::pre_vote) return begin_round();  // answers to a pre-vote are valid only briefly
        if (votes_.contains(owner_.own_id())) request_votes();
        if (now_us - warned_us_ >= kVoteWaitUs && now_us - voted_us_ >= kResendUs &&
            (!has_quorum() || (yielded_us_ == 0 && vote_count() < voters_.all.size() && reason_ != Reason::handover)))
            warn_of_missing_votes();
    }
    evaluate();
}

}  // namespace keel::repl
