// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/election.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/node_context.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

constexpr std::int64_t kReplicaRankUs = 500'000;
constexpr std::int64_t kShardRankUs = 250'000;
constexpr std::int64_t kNominationLapseUs = 3'000'000;  // a nomination outlasts its cause by up to two seconds

}  // namespace

bool can_elect_successor(const Nodes& nodes, std::size_t voter_majority) {
    const Node& leader = nodes.leader();
    if (leader.slot_count == 0 || leader.replicas.empty()) return true;
    std::size_t votes = 0;
    bool lacks_shard = false;
    for (const auto& [id, node] : nodes.all()) {
        if (node.get() == &leader || !node->is_voting_primary()) continue;
        if (node->is_up())
            ++votes;
        else
            lacks_shard = true;
    }
    if (!leader.has_failover_candidate()) return false;
    if (votes >= nodes.quorum()) return true;
    // The replicas have to vote. Those of older releases do not, and echo no profile digest.
    const auto may_vote = [](const Node* one) { return one->is_self || one->echoed_digest != 0; };
    return !lacks_shard && std::cmp_greater_equal(std::ranges::count_if(leader.replicas, may_vote), voter_majority);
}

std::optional<std::uint64_t> Election::poll(std::int64_t now) {
    KEEL_CHECK(state_ == State::idle || cx_.nodes.self().is_replica);
    note_absence(now);
    // The votes of the cluster must not serve for a later election among the voters.
    if (state_ == State::promoting && cx_.host.data().has_elected_primary) {
        log_warning("Abandoning the failover of epoch {}: the shard's voters have elected another node", won_epoch_);
        on_new_primary(now);
        if (const Node* const primary = cx_.nodes.self().primary) cx_.host.replicate_from(*primary);
    }
    if (state_ != State::promoting) {
        if (!check_candidacy(now)) {
            cancel();
            return std::nullopt;
        }
        std::erase_if(attempts_, [&](const Attempt& one) { return now - one.started_us > cx_.election_timeout_us(); });
        promote_if_elected();
    }
    if (state_ == State::promoting) {
        if (!cx_.host.is_primary() || now < current_from_us_) return std::nullopt;
        obstacle_.clear();
        cancel();
        return won_epoch_;
    }
    if (state_ == State::requesting && should_retry(now)) {
        log_notice("Failover election has too few votes; retrying in a new epoch");
        ++retries_;
        schedule(now);
    }
    if (state_ == State::idle) schedule(now);
    if (state_ == State::delayed && is_due(now)) start_attempt(now);
    constexpr std::int64_t kResendUs = 250'000;
    if (state_ == State::requesting && now - requested_us_ >= kResendUs) request_votes(false, now);
    return std::nullopt;
}

// A voter's promotion fetches the newest data. After a stall or a partition, its node table has to catch up too.
void Election::note_absence(std::int64_t now) {
    constexpr std::int64_t kUpdateUs = 2'000'000;
    const std::int64_t recent_us = now - std::max(cx_.node_timeout_us() / 2, kUpdateUs / 2);
    const bool has_stalled = std::exchange(polled_us_, now) < recent_us;
    if (!is_active() || !cx_.host.data().is_voter) return;
    const auto is_recent = [recent_us](const Node* node) { return node->data_received_us >= recent_us; };
    const bool is_isolated =
        is_promoting() && !cx_.host.is_primary() && std::ranges::none_of(cx_.nodes.others(), is_recent);
    if (has_stalled || is_isolated) current_from_us_ = now + kUpdateUs;
}

void Election::cancel() {
    state_ = State::idle;
    attempts_.clear();
    retries_ = 0;
}

void Election::on_new_primary(std::int64_t now) {
    cancel();
    nominations_from_us_ = now + kNominationLapseUs;
    ++unsynced_primaries_;
}

// ---- Candidacy

bool Election::check_candidacy(std::int64_t now) {
    const Node& self = cx_.nodes.self();
    if (unsynced_primaries_ > 0 && cx_.host.data().is_link_up) unsynced_primaries_ = 0;
    is_nominated_ = self.primary != nullptr && now >= nominations_from_us_ && copy_.is_nominated();
    if (self.primary == nullptr || !(self.primary->is_fail || is_nominated_ || manual_.allows_election())) {
        obstacle_ = self.is_replica && self.primary == nullptr ? "its primary is unknown or has forgotten it" : "";
        // With fewer than three primaries, PFAIL never becomes FAIL.
        if (self.primary != nullptr && self.primary->is_pfail && cx_.nodes.voting_primaries() < 3)
            obstacle_ = find_setting_obstacle();
        logged_obstacle_.clear();
        return false;
    }
    std::string obstacle = find_obstacle(now);
    if (std::exchange(logged_obstacle_, obstacle) != obstacle && !obstacle.empty())
        log_warning("This replica cannot replace its primary: {}", obstacle);
    obstacle_ = std::move(obstacle);
    return obstacle_.empty();
}

std::string Election::find_obstacle(std::int64_t now) const {
    const Node& primary = *cx_.nodes.self().primary;
    if (manual_.allows_election()) return {};
    const bool is_migrating = !cx_.nodes.arriving().empty() || cx_.host.data().is_migrating_slots;
    if (primary.slot_count == 0 && !is_migrating) return "its primary has no slots";
    if (std::string obstacle = find_setting_obstacle(); !obstacle.empty()) return obstacle;
    if (const char* const sign = find_sign_of_foreign_data(cx_.nodes, cx_.nodes.self())) return sign;
    if (primary.is_up() && is_backing_off(now))
        return "it could not sync with the last primaries either, and delays the next failover. Check its replication "
               "link";
    // A nomination that lasts shows that the winner is stuck or has yielded.
    const std::int64_t promotion_us =
        is_nominated_ ? kNominationLapseUs
                      : std::max(cx_.election_timeout_us(), cx_.host.data().is_voter ? kVoterElectionUs : 0);
    for (const Node* const sibling : primary.replicas) {
        const bool is_promoting = sibling->elected_us != 0 && now - sibling->elected_us <= promotion_us;
        if (is_promoting && sibling->is_up()) return fmt::format("replica {} has won the election", sibling->text());
    }
    return find_data_obstacle(now);
}

std::string Election::find_setting_obstacle() const {
    if (cx_.host.data().lacks_settings) return "its settings differ from those of its primary; see INFO settings";
    if (cx_.host.data().is_out_of_memory) return "the data of its primary does not fit in its `memory-limit`";
    if (cx_.settings.replica_no_failover) return "`cluster-replica-no-failover` is on";
    if (cx_.host.data().bypasses_voters) return "the shard has voters, and this replica has `consistency-voters 0`";
    return {};
}

// If votes work but PSYNC does not, each new primary loses its voters too. From the third on, it gets 2, 4 and then 8 T.
bool Election::is_backing_off(std::int64_t now) const {
    const std::int64_t doublings = std::min<std::int64_t>(unsynced_primaries_ - 2, 3);
    return doublings > 0 && now - nominations_from_us_ < (cx_.node_timeout_us() << doublings);
}

std::string Election::find_data_obstacle(std::int64_t now) const {
    const std::int64_t factor = cx_.settings.replica_validity_factor;
    if (factor == 0 || is_nominated_) return {};
    if (!copy_.exists()) return "it has not completed its first sync";
    if (cx_.nodes.self().primary->has_lost_data) return {};  // a copy of any age is better
    const auto age_ms = copy_.age_ms(now);
    if (!age_ms)
        return "it has not synced since it started or was demoted, and `cluster-replica-validity-factor` is not 0";
    constexpr std::int64_t kReplicationPingMs = 10'000;
    const std::int64_t max_ms = (factor + 1) * cx_.settings.node_timeout_ms + kReplicationPingMs;
    if (*age_ms <= max_ms) return {};
    return fmt::format("its data is older than the {} s that `cluster-replica-validity-factor` allows", max_ms / 1000);
}

// ---- The delay

// Whether the sibling reports a slot for the primary that no node claims here. This replica has then missed an import: a
// full resync brings the keys, but only the bus brings the slots.
bool Election::knows_more_slots(const Node& sibling) const {
    bool knows_more = false;
    sibling.reported_slots.without(cx_.nodes.leader().slots).each([&](unsigned slot) {
        knows_more = knows_more || cx_.nodes.owner(slot) == nullptr || unclaimed_.test(slot);
    });
    return knows_more;
}

// The number of replicas in this shard that go first.
std::int64_t Election::replica_rank() const {
    const Node& self = cx_.nodes.self();
    const std::uint64_t offset = copy_.offset();
    const std::vector<Node*>& replicas = self.primary->replicas;
    const auto is_rival = [&](const Node* other) { return other != &self && !other->no_failover && other->is_up(); };
    const auto ahead = std::count_if(replicas.begin(), replicas.end(), [&](const Node* other) {
        return is_rival(other) && (other->offset > offset || (other->offset == offset && other->id < self.id));
    });
    // If this replica won without some of the slots, the shard would split. It goes after all that know them.
    const bool lacks_slots = std::ranges::any_of(
        replicas, [&](const Node* other) { return is_rival(other) && other->offset > 0 && knows_more_slots(*other); });
    const DataState data = cx_.host.data();
    // The primary may have moved to the sibling's shard without reaching this replica, whose offset is then meaningless.
    const bool may_be_drained = data.is_empty && std::ranges::any_of(replicas, [&](const Node* other) {
                                    return is_rival(other) && other->offset > 0 && !in_one_shard(*other, self);
                                });
    // Without data, also wait for replicas whose offsets have not arrived yet.
    return ahead + (lacks_slots || may_be_drained || data.is_unfit ? std::ssize(replicas) : 0) +
           (copy_.exists() && !copy_.is_foreign() ? 0 : 1);
}

// The number of failed shards that go first.
std::int64_t Election::shard_rank() const {
    const Node& own = *cx_.nodes.self().primary;
    return std::count_if(cx_.nodes.all().begin(), cx_.nodes.all().end(), [&own](const auto& entry) {
        const Node& node = *entry.second;
        return node.id < own.id && !node.is_up() && node.is_voting_primary() && node.has_failover_candidate();
    });
}

void Election::schedule(std::int64_t now) {
    KEEL_CHECK(state_ == State::idle || state_ == State::requesting);
    // The FAIL message has to reach the primaries, and this node's offset the other replicas.
    constexpr std::int64_t kPropagationUs = 100'000;
    state_ = State::delayed;
    scheduled_us_ = now + kPropagationUs + static_cast<std::int64_t>(random_.below(kPropagationUs));
    max_shard_rank_ = first_in_line_us_ = 0;
    if (!manual_.allows_election()) cx_.bus.broadcast_pong(Audience::shard);
}

bool Election::is_due(std::int64_t now) {
    // Retries keep the random delay: an operator can start several failovers at once.
    if (manual_.allows_election()) return retries_ == 0 || now >= scheduled_us_;
    // The fixed time uses the highest rank seen. With the current rank, all waiting shards would become due together.
    const std::int64_t rank = shard_rank();
    max_shard_rank_ = std::max(max_shard_rank_, rank);
    if (rank > 0)
        first_in_line_us_ = 0;
    else if (first_in_line_us_ == 0)
        first_in_line_us_ = std::max(now, scheduled_us_);
    std::int64_t turn_us = scheduled_us_ + max_shard_rank_ * kShardRankUs;
    if (first_in_line_us_ != 0) turn_us = std::min(turn_us, first_in_line_us_);
    if (sibling_request_us_ != 0 && now < sibling_request_us_ + kReplicaRankUs) return false;
    return now >= turn_us + replica_rank() * kReplicaRankUs;
}

// ---- Votes

// Shards are numbered in the order of their slots, which a failover does not change. Shard i of n uses the epochs that
// are i modulo n.
std::uint64_t Election::choose_epoch() {
    const Node* const own = cx_.nodes.self().primary;
    std::set<const Node*> shards;
    std::size_t index = 0;
    bool has_rivals = false;
    const Node* previous = nullptr;
    for (unsigned slot = 0; slot < kSlotCount; ++slot) {
        const Node* const owner = cx_.nodes.owner(slot);
        if (owner == nullptr || owner == std::exchange(previous, owner) || !shards.insert(owner).second) continue;
        if (owner == own) index = shards.size() - 1;
        has_rivals = has_rivals || (owner != own && !owner->is_up());
    }
    if (has_rivals) {
        const std::size_t next = (cx_.epochs.current() + 1) % shards.size();
        for (std::size_t left = (index + shards.size() - next) % shards.size(); left > 0; --left) cx_.epochs.skip();
    }
    return cx_.epochs.next();
}

void Election::start_attempt(std::int64_t now) {
    KEEL_CHECK(state_ == State::delayed && obstacle_.empty());
    state_ = State::requesting;
    attempts_.push_back({.epoch = choose_epoch(), .started_us = now, .votes = {}});
    cx_.host.save();
    log_notice("Starting a failover election for epoch {}{}", attempts_.back().epoch,
               is_nominated_ ? ": the voters of this shard need a new primary" : "");
    request_votes(true, now);
}

// Primaries refuse an epoch once they know a later one. Otherwise they may only be slow.
bool Election::should_retry(std::int64_t now) const {
    if (attempts_.empty()) return true;
    const Attempt& attempt = attempts_.back();
    const bool is_contested = attempt.is_contested || cx_.epochs.current() > attempt.epoch;
    constexpr std::int64_t kContestedUs = 300'000;
    constexpr std::int64_t kUncontestedUs = 1'000'000;
    const std::int64_t wait_us =
        is_contested ? kContestedUs << std::min(retries_, 2) : kUncontestedUs << std::min(retries_, 6);
    return now - attempt.started_us > wait_us;
}

// Rivals receive the request so that they choose a later epoch.
void Election::request_votes(bool notifies_rivals, std::int64_t now) {
    KEEL_CHECK(state_ == State::requesting && !attempts_.empty());
    const Attempt& attempt = attempts_.back();
    requested_us_ = now;
    Message request = cx_.bus.new_message(Kind::vote_request);
    request.current_epoch = attempt.epoch;
    request.forces_vote = manual_.allows_election() || is_nominated_;
    request.is_nominated = is_nominated_;
    for (Node* const node : cx_.nodes.others()) {
        const bool is_rival = node->primary != nullptr && !node->primary->is_up();
        const bool may_vote = node->is_voting_primary() && !attempt.votes.contains(node->id);
        const bool may_stand_in = is_nominated_ && node->is_keel && node->primary != nullptr &&
                                  !attempt.replica_votes.contains(node->id) &&
                                  (node->primary == &cx_.nodes.leader() || !attempt.votes.contains(node->primary->id));
        if (may_vote || may_stand_in || (is_rival && notifies_rivals)) cx_.bus.send_to(*node, request);
    }
}

void Election::handle_vote(const Node& voter, const Message& message) {
    const bool is_replica = !message.primary.empty();  // the node table may lag behind a role change
    if (!is_replica && !voter.is_voting_primary()) return;
    for (Attempt& attempt : attempts_) {
        if (attempt.epoch == message.current_epoch)
            (is_replica ? attempt.replica_votes : attempt.votes).insert(voter.id);
    }
}

void Election::handle_rival_request(const Node& rival, const Message& message, std::int64_t now) {
    const Node* const primary = cx_.nodes.self().primary;
    if (primary == nullptr || state_ == State::promoting) return;
    for (Attempt& attempt : attempts_) attempt.is_contested |= message.current_epoch >= attempt.epoch;
    if (rival.primary != primary || manual_.allows_election()) return;
    // If both replicas won, the one with the earlier epoch would be demoted at once and lose its writes.
    // A nominated sibling repeats its request, and must not delay this replica forever if it cannot win.
    if (std::exchange(sibling_epoch_, message.current_epoch) != message.current_epoch) sibling_request_us_ = now;
    std::erase_if(attempts_, [&](const Attempt& attempt) { return attempt.epoch < message.current_epoch; });
}

bool Election::has_all_shards(const Attempt& attempt) const {
    if (!is_nominated_) return false;
    const auto replica_votes = [&](const Node& primary) {
        return std::ranges::count_if(primary.replicas,
                                     [&](const Node* one) { return attempt.replica_votes.contains(one->id); });
    };
    const Node& own = cx_.nodes.leader();
    if (std::cmp_less(1 + replica_votes(own), cx_.host.data().voter_majority)) return false;
    return std::ranges::all_of(cx_.nodes.others(), [&](const Node* node) {
        return node == &own || !node->is_voting_primary() || attempt.votes.contains(node->id) ||
               replica_votes(*node) > 0;
    });
}

void Election::promote_if_elected() {
    const auto won = std::find_if(attempts_.rbegin(), attempts_.rend(), [this](const Attempt& one) {
        return one.votes.size() >= cx_.nodes.quorum() || has_all_shards(one);
    });
    if (won == attempts_.rend()) return;
    KEEL_CHECK(state_ == State::requesting || state_ == State::delayed);
    KEEL_CHECK(obstacle_.empty() && won->epoch <= cx_.epochs.last_vote());
    log_notice("Failover election won with {} votes in epoch {}", won->votes.size() + won->replica_votes.size(),
               won->epoch);
    state_ = State::promoting;
    won_epoch_ = won->epoch;
    attempts_.clear();
    cx_.host.promote();
    if (cx_.host.is_primary()) return;
    obstacle_ = "it has won the election, and is applying its last data or waiting for a majority of its voters";
    cx_.bus.broadcast_pong(Audience::shard);
}

}  // namespace keel::cluster
