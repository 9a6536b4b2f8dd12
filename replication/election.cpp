// SPDX-License-Identifier: BSD-3-Clause
#include "replication/election.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "replication/history.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kResendUs = 400'000;
constexpr std::int64_t kMaxBackoffUs = 300'000;
constexpr std::int64_t kFetchTimeoutUs = 5'000'000;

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
    if (reason == Reason::requested) deadline_us_ = 0;
    if (active() && (reason == Reason::no_primary || is_candidate())) return;
    state_ = reason == Reason::no_primary ? State::pre_vote : State::candidate;
    deadline_us_ = reason == Reason::handover ? clock_.steady_us() + kHandoverTimeoutUs : 0;
    log_notice("Starting {} among {} voters", is_candidate() ? "an election" : "a pre-vote",
               owner_.voters().all.size());
    begin_round();
}

void Election::learn(const VoterList& voters) {
    if (voters.place > voters_.place) voters_ = voters;
}

void Election::begin_round() {
    KEEL_CHECK(active());
    voters_ = owner_.voters();
    synced_ = owner_.synced_offsets();
    votes_.clear();
    retry_us_ = 0;
    voted_us_ = clock_.steady_us();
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
    state_ = State::pre_vote;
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
            owner_.request_vote(voter, epoch_, state_ == State::pre_vote);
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

void Election::on_answer(const std::string& voter, Bytes line) {
    if (!active() || retry_us_ != 0) return;
    const Bytes word = take_word(line, ' ');
    if (word == "+SYNCED") return synced_.merge(SyncedOffsets::parse(line));
    if (word == "+PROMISE") return handle_vote(voter, line);
    if (word == "-PROMISED") {
        std::uint64_t epoch = 0;
        if (read_epoch(line, epoch)) handle_rejection(epoch);
        return;
    }
    if (state_ != State::pre_vote) return;
    if (word == "-LEADS") return handle_known_primary(voter, line);
    if (word != "+WOULD") return;
    if (const auto voters = VoterList::parse(line)) learn(*voters);
    votes_.try_emplace(voter);
    evaluate();
}

// <id> <epoch> <port>,<host> <voters>. The primary need not be a voter. Without a host it is the voter that answers.
void Election::handle_known_primary(const std::string& voter, Bytes words) {
    const std::string id{take_word(words, ' ')};
    std::uint64_t epoch = 0;
    if (!read_epoch(take_word(words, ' '), epoch)) return;
    auto address = read_address(take_word(words, ' '));
    const Voter* const sender = voters_.find(voter);
    if (address && address->host.empty() && sender != nullptr) address->host = owner_.address_of(*sender).host;
    if (const auto voters = VoterList::parse(words)) learn(*voters);
    if (!address || address->host.empty() || !is_id(id) || id == owner_.own_id()) return;
    if (epoch < owner_.voted_epoch()) return owner_.report_higher_epoch({id, *address});
    log_notice("{}:{} is the primary of epoch {}: replicating from it", address->host, address->port, epoch);
    state_ = State::idle;
    owner_.follow(*address);
}

// <epoch> <epoch of its data> <offset> <0|1: recovering> <voters>
void Election::handle_vote(const std::string& voter, Bytes words) {
    std::uint64_t epoch = 0;
    Vote vote;
    const bool is_valid = read_epoch(take_word(words, ' '), epoch) &&
                          read_epoch(take_word(words, ' '), vote.end.epoch) &&
                          read_hex(take_word(words, ' '), vote.end.offset);
    vote.is_recovering = take_word(words, ' ') != "0";
    auto voters = VoterList::parse(words);
    if (!is_valid || !voters || state_ != State::candidate || epoch != epoch_) return;
    learn(*voters);
    // This server has won the epoch before, and was restored from a disk that does not show it.
    if (vote.end.epoch >= epoch_) return handle_rejection(vote.end.epoch);
    votes_.insert_or_assign(voter, vote);
    voted_us_ = clock_.steady_us();
    evaluate();
}

void Election::handle_rejection(std::uint64_t voted_epoch) {
    observe_epoch(voted_epoch);
    if (voted_epoch < epoch_ || state_ == State::catching_up) return;
    retry_us_ = clock_.steady_us() + 1 + static_cast<std::int64_t>(random_.below(kMaxBackoffUs));
}

void Election::evaluate() {
    if (state_ == State::pre_vote) {
        if (vote_count() < voters_.majority() || !owner_.is_eligible()) return;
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

// Invariants 3 and 4.
bool Election::has_quorum() const {
    std::size_t usable = 0;
    std::size_t complete = 0;
    for (const auto& [id, vote] : votes_) {
        if (voters_.find(id) == nullptr || has_stale_disk(id)) continue;
        ++usable;
        if (!vote.is_recovering) ++complete;
    }
    if (complete >= voters_.majority()) return true;
    const bool has_waited = usable >= voters_.majority() && clock_.steady_us() - voted_us_ >= kVoteWaitUs;
    if (vote_count() < voters_.all.size() && !has_waited) return false;
    log_warning("Too many voters crashed or lost data: recent writes acknowledged by WAIT may be lost");
    return true;
}

void Election::count_votes() {
    if (!votes_.contains(owner_.own_id()) || !has_quorum()) return;
    const bool is_voter = voters_.find(owner_.own_id()) != nullptr;
    newest_ = is_voter ? owner_.own_vote().end : LogEnd{};
    const Voter* source = nullptr;
    for (const auto& [id, vote] : votes_) {
        const Voter* const voter = voters_.find(id);
        const bool is_first = !is_voter && source == nullptr;
        const bool has_data = vote.end != LogEnd{};
        if (voter == nullptr || !has_data || (!is_first && !is_newer(vote.end, newest_))) continue;
        newest_ = vote.end;
        source = voter;
    }
    if (source == nullptr) return win();
    const Voter from{source->id, owner_.address_of(*source)};
    log_notice("Voter {}:{} has the newest data: synchronizing with it", from.address.host, from.address.port);
    fetched_us_ = clock_.steady_us();
    owner_.fetch(from, newest_);
    state_ = State::catching_up;
}

void Election::win() {
    KEEL_CHECK(is_candidate() && votes_.contains(owner_.own_id()));
    if (owner_.voted_epoch() != epoch_) return withdraw("a later epoch has begun");
    state_ = State::idle;
    owner_.become_leader(epoch_, voters_);
}

void Election::check_catch_up() {
    const std::int64_t now_us = clock_.steady_us();
    if (owner_.is_connected() && !is_newer(newest_, owner_.own_vote().end)) return win();
    if (owner_.is_fetching()) fetched_us_ = now_us;
    if (now_us - fetched_us_ < kFetchTimeoutUs) return;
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
    log_warning(
        "Cannot become primary without a majority of the voters; no vote from {}. If they are lost for good, CONFIG "
        "SET consistency-voters 0 promotes this server with the data that it has",
        missing());
}

void Election::tick() {
    if (!active()) return;
    const std::int64_t now_us = clock_.steady_us();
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
        if (now_us - warned_us_ >= kVoteWaitUs && now_us - voted_us_ >= kResendUs) warn_of_missing_votes();
    }
    evaluate();
}

}  // namespace keel::repl
