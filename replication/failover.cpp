// SPDX-License-Identifier: BSD-3-Clause
#include "replication/failover.h"

#include <algorithm>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kFailoverRetryUs = 1'000'000;

constexpr ErrorText kInProgress{"ERR FAILOVER already in progress."};
constexpr ErrorText kNoFailover{"ERR No failover in progress."};
constexpr ErrorText kIsReplica{"ERR FAILOVER is not valid when server is a replica."};
constexpr ErrorText kNoReplicas{"ERR FAILOVER requires connected replicas."};
constexpr ErrorText kBareForce{"ERR FAILOVER with force option requires both a timeout and target HOST and IP."};
constexpr ErrorText kNotReplica{"ERR FAILOVER target HOST and PORT is not a replica."};
constexpr ErrorText kNotVoter{"ERR FAILOVER target replica is not one of the voters (`consistency-voters`)."};
constexpr ErrorText kNotOnline{"ERR FAILOVER target replica is not online."};
constexpr ErrorText kNotResponding{"ERR FAILOVER target voter does not respond. Add TIMEOUT to wait for it."};

constexpr ErrorText kIsPrimary{"ERR PSYNC FAILOVER can't be sent to a master."};
constexpr ErrorText kOtherHistory{"ERR PSYNC FAILOVER replid must match my replid."};
constexpr ErrorText kCannotServe{
    "ERR PSYNC FAILOVER: this server has hash field TTLs, which the primary could not replicate."};
constexpr ErrorText kNotSynced{"ERR PSYNC FAILOVER: this replica has not completed its synchronization."};
constexpr ErrorText kHasVoters{"ERR PSYNC FAILOVER: a group with voters changes its primary by an election."};

// A voter with a failed disk would refuse to take over, and one with modified data would yield.
bool has_better_successor(const VoterGroup& group, const Replica& replica) {
    const VoterList& list = group.record().voters;
    const Voter* const voter = list.find(replica.voter);
    if (voter == nullptr) return false;
    const VoterHealth health = group.health(*voter);
    return (health == VoterHealth::disk_error || health == VoterHealth::modified) &&
           std::ranges::any_of(list.all, [&group](const Voter& other) {
               return group.health(other) >= VoterHealth::priority_zero &&
                      group.acks().find_responsive(other) != nullptr;
           });
}

}  // namespace

Status check_takeover(const Node& node, const Replica* old_primary, const Position& position) {
    if (!node.follows()) return kIsPrimary;
    if (node.voters().has_list()) return kHasVoters;
    if (position.id != node.history().id()) return kOtherHistory;
    if (!node.can_be_promoted_now()) return kNotSynced;
    if (old_primary == nullptr || node.replicas().refuses(*old_primary, position)) return kCannotServe;
    return {};
}

bool Failover::is_eligible(const Replica& replica) const {
    const VoterGroup& voters = node_.voters();
    return !voters.has_list() || voters.record().voters.find(replica.voter) != nullptr;
}

// The newest connection from that address: an earlier one may be dead.
const Replica* Failover::find_requested() const {
    const Replica* found = nullptr;
    for (const auto& replica : node_.replicas().all()) {
        const bool matches = Address{replica->host, replica->port} == request_.to;
        if (matches && (found == nullptr || replica->is_online())) found = replica;
    }
    return found;
}

Status Failover::begin(const Request& request) {
    if (active()) return kInProgress;
    if (node_.follows()) return kIsReplica;
    if (node_.replicas().count() == 0) return kNoReplicas;
    if (request.force && (request.timeout_ms == 0 || !request.to)) return kBareForce;
    request_ = request;
    if (request.to) {
        const Replica* const target = find_requested();
        if (target == nullptr) return kNotReplica;
        if (!target->is_online()) return kNotOnline;
        if (!is_eligible(*target)) return kNotVoter;
        // Without a timeout, a voter that hangs would stop the writes until its link times out.
        const Voter* const voter = node_.voters().record().voters.find(target->voter);
        const bool is_silent = voter != nullptr && node_.voters().acks().find_responsive(*voter) == nullptr;
        if (is_silent && request.timeout_ms == 0) return kNotResponding;
        KEEL_TRY(host_.check_successor(*target));
        requested_voter_ = target->voter;
        log_notice("FAILOVER requested to {}:{}.", request.to->host, request.to->port);
    } else {
        Status has_successor;
        for (const auto& replica : node_.replicas().all()) {
            if (!is_eligible(*replica)) continue;
            has_successor = host_.check_successor(*replica);
            if (has_successor) break;
        }
        KEEL_TRY(std::move(has_successor));
        log_notice("FAILOVER requested.");
    }
    state_ = State::moving_clients;
    has_demoted_ = false;
    wait_for_clients();
    return {};
}

void Failover::wait_for_clients() {
    if (!host_.stop_moved_clients()) return;
    state_ = State::waiting_for_sync;
    host_.pause_writes(true);
    offset_ = node_.history().offset();
    host_.request_acks();
    const std::int64_t timeout_ms =
        request_.timeout_ms != 0 ? request_.timeout_ms : std::int64_t{1000} * settings_.replication.timeout_s;
    began_us_ = clock_.steady_us();
    deadline_us_ = began_us_ + timeout_ms * 1000;
}

void Failover::begin_if_needed() {
    if (active() || settings_.cluster_enabled || clock_.steady_us() < retry_us_) return;
    const Voter* const successor = node_.voters().needed_successor();
    if (successor == nullptr) return begin_if_unlisted();
    const Replica* const replica = node_.voters().acks().find(*successor);
    if (replica == nullptr) return;
    log_warning("This primary cannot write to its disk: handing over to {}. Free space or repair the disk",
                replica->name());
    retry_us_ = clock_.steady_us() + kFailoverRetryUs;
    const Status begun = begin(
        {.to = Address{replica->host, replica->port}, .timeout_ms = kHandoverTimeoutUs / 1000, .is_automatic = true});
    if (!begun) log_warning("Cannot hand over: {}", begun.error().text());
}

void Failover::begin_if_unlisted() {
    const Voter* const successor = node_.voters().needed_successor(VoterGroup::Cause::unlisted);
    const Replica* const replica = successor == nullptr ? nullptr : node_.voters().acks().find(*successor);
    if (replica == nullptr) return;
    log_notice("consistency-peers does not list this primary: handing over to {}", replica->name());
    retry_us_ = clock_.steady_us() + 2 * kHandoverTimeoutUs;
    const Status begun = begin({.to = Address{replica->host, replica->port}, .timeout_ms = kHandoverTimeoutUs / 1000});
    if (!begun) log_warning("Cannot hand over: {}", begun.error().text());
}

Status Failover::abort() {
    if (!active()) return kNoFailover;
    fail("Failover manually aborted");
    return {};
}

void Failover::tick() {
    if (!active()) return;
    if (node_.follows() && !has_demoted_) return end();  // a voter was elected
    if (state_ == State::moving_clients)
        wait_for_clients();
    else if (state_ == State::waiting_for_sync)
        wait_for_sync();
    else
        wait_for_promotion();
}

void Failover::wait_for_sync() {
    // Replies that are still held would become UNCERTAIN.
    const std::int64_t now_us = clock_.steady_us();
    std::int64_t patience_us = std::int64_t{1000} * settings_.replication.consistency_timeout_ms;
    if (request_.is_automatic) patience_us = std::min(patience_us, kFailoverRetryUs);  // they may need the failed disk
    if (now_us < std::min(began_us_ + patience_us, deadline_us_) && !node_.consistency().watermarks().is_settled())
        return;
    if (request_.is_automatic) {
        // This server cannot record a vote, so a majority without it must have replied since the failover began.
        const VoterGroup& voters = node_.voters();
        if (voters.needed_successor() == nullptr) return fail("the disk works again, or another voter has failed");
        if (std::cmp_less(voters.count_acked(offset_ + 1, false), voters.record().voters.majority())) {
            if (now_us >= deadline_us_) fail("no majority of the other voters has caught up");
            return;
        }
    }
    for (const auto& replica : node_.replicas().all()) {
        const Address address{replica->host, replica->port};
        const bool is_wanted = request_.to ? address == *request_.to : !has_better_successor(node_.voters(), *replica);
        // An election applies the queued commands at once. That stalls the successor, which is better than no writes.
        const std::uint64_t needed = offset_ + (request_.is_automatic ? 0 : replica->queued_bytes);
        const bool has_caught_up = replica->is_online() && replica->acked > 0 && replica->acked >= needed;
        if (is_wanted && has_caught_up && replica->port != 0 && is_eligible(*replica) &&
            host_.check_successor(*replica))
            return hand_over(address, replica->voter);
    }
    if (clock_.steady_us() < deadline_us_) return;
    if (!request_.force || !request_.to) return fail("Replica never caught up before timeout");
    log_warning("FAILOVER to {}:{} time out exceeded, failing over.", request_.to->host, request_.to->port);
    hand_over(*request_.to, requested_voter_);
}

void Failover::hand_over(const Address& to, const std::string& voter_id) {
    KEEL_CHECK(state_ == State::waiting_for_sync && !node_.follows());
    state_ = State::in_progress;
    deadline_us_ = clock_.steady_us() + kHandoverTimeoutUs;
    log_notice("Failover target is {}:{}", to.host, to.port);
    if (node_.voters().has_list()) return node_.voters().transfer_leadership(voter_id);
    has_demoted_ = true;
    node_.redirect_replicas(to);
    host_.demote(to);
}

void Failover::wait_for_promotion() {
    const bool is_late = clock_.steady_us() >= deadline_us_;
    if (!has_demoted_) {
        if (const std::string& refusal = node_.voters().transfer().refusal; !refusal.empty()) return fail(refusal);
        if (is_late) fail("the replica was not elected in time");
        return;
    }
    const ReplicaLink& link = node_.link();
    if (const std::string& refusal = link.takeover().refusal; !refusal.empty()) return fail(refusal);
    if (!link.takeover().is_asked) return end();
    if (is_late && !link.takeover().is_unanswered) fail("the replica did not answer");  // invariant 3
}

void Failover::fail(Bytes why) {
    log_warning("FAILOVER aborted: {}", why);
    node_.voters().transfer().successor.clear();
    retry_us_ = clock_.steady_us() + kFailoverRetryUs;
    if (has_demoted_ && node_.follows()) host_.promote();
    end();
}

void Failover::end() {
    KEEL_CHECK(active());
    state_ = State::none;
    host_.end_client_move();
    host_.pause_writes(false);
}

}  // namespace keel::repl
