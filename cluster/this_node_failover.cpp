// SPDX-License-Identifier: BSD-3-Clause
//
// How a node is found to have failed, and how a replica takes over: by itself, or because an operator wants it.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/this_node.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

constexpr std::int64_t kLeastElectionUs = 2'000'000;
constexpr std::int64_t kReplicationPingMs = 10'000;  // a primary without writes says something that often

}  // namespace

// ---- Suspects and verdicts

void ThisNode::suspect(std::int64_t now) {
    for (Node* const node : others()) {
        if (node->in_handshake || !node->is_up() || node->asked_us == 0) continue;
        // One that still says something itself gets the time for a new connection.
        const bool is_heard = now - node->heard_us <= timeout_us();
        if (now - node->asked_us <= (is_heard ? 2 : 1) * timeout_us()) continue;
        log_notice("Node {} does not answer since {} ms", node->text(), (now - node->asked_us) / 1000);
        node->is_suspect = true;
        has_news_ = true;
        changed();
        agree(*node, now);
    }
}

// A majority of the primaries can't reach it: all are told.
void ThisNode::agree(Node& node, std::int64_t now) {
    if (!node.is_suspect || node.has_failed) return;
    const std::size_t agreed = accusers(node) + (nodes_.self().votes() ? 1 : 0);
    if (agreed < nodes_.voters() / 2 + 1) return;
    log_warning("Node {} has failed: {} primaries can't reach it", node.text(), agreed);
    node.is_suspect = false;
    node.has_failed = true;
    node.failed_us = now;
    Message verdict = new_message(Kind::fail);
    verdict.subject = node.id;
    for (Node* const other : others()) {
        if (other->link != 0 && !other->in_handshake && links_.at(other->link).is_open) send(other->link, verdict);
    }
    changed();
    look_at_election(now);
}

void ThisNode::hear_verdict(const Node& sender, const Message& message, std::int64_t now) {
    Node* const node = nodes_.find(message.subject);
    if (node == nullptr || node->is_self || node->has_failed) return;
    log_notice("Node {} has failed, as {} says", node->text(), sender.text());
    node->is_suspect = false;
    node->has_failed = true;
    node->failed_us = now;
    changed();
    look_at_election(now);
}

// It answers again. A primary keeps its slots if none of its replicas could take them, or none has in time.
void ThisNode::absolve(Node& node, std::int64_t now) {
    const auto may_stand = [](const Node* replica) { return replica->is_up() && !replica->may_not_stand; };
    const bool has_heir = std::any_of(node.replicas.begin(), node.replicas.end(), may_stand);
    if (node.votes() && has_heir && now - node.failed_us <= 2 * timeout_us()) return;
    log_notice("Node {} is back", node.text());
    node.has_failed = false;
    changed();
}

// ---- Elections

// So many replicas have newer data.
std::int64_t ThisNode::rank() const {
    const Node& self = nodes_.self();
    const std::uint64_t offset = host_.data().offset;
    return static_cast<std::int64_t>(
        std::count_if(self.primary->replicas.begin(), self.primary->replicas.end(), [&](const Node* other) {
            if (other == &self || other->may_not_stand || !other->is_up()) return false;
            return other->offset > offset || (other->offset == offset && other->id < self.id);
        }));
}

// So many other primaries have failed whose replicas ask first.
std::int64_t ThisNode::failed_before() const {
    const Node* const own = nodes_.self().primary;
    const auto& all = nodes_.all();
    return static_cast<std::int64_t>(std::count_if(all.begin(), all.end(), [own](const auto& one) {
        return one.second->has_failed && one.second->votes() && one.second->id < own->id;
    }));
}

// Voters refuse an epoch when a later one has begun. Else they may be slow, and get more time with each try.
bool ThisNode::is_in_vain(std::int64_t now) const {
    constexpr std::int64_t kOvertakenUs = 300'000;
    constexpr std::int64_t kFirstUs = 1'000'000;
    constexpr int kDoublings = 6;
    const std::int64_t most_us = std::max(2 * timeout_us(), kLeastElectionUs);
    const std::int64_t waited_us = now - election_.begun_us;
    if (current_epoch_ > election_.epoch && waited_us > kOvertakenUs) return true;
    return waited_us > std::min(most_us, kFirstUs << std::min(election_.tries, kDoublings));
}

std::string ThisNode::reason_not_to_stand() const {
    const Node& self = nodes_.self();
    const bool is_wanted = handover_.until_us != 0;
    const DataState data = host_.data();
    if (self.primary == nullptr) return "its primary is unknown";
    if (self.primary->slot_count == 0) return "its primary has no slots";
    if (!data.is_whole && !handover_.is_forced) return "it never had all data of its primary";
    if (is_wanted) return {};
    if (settings_.replica_no_failover) return "`cluster-replica-no-failover` is on";
    const std::int64_t factor = settings_.replica_validity_factor;
    const std::int64_t most_ms = (factor + 1) * settings_.node_timeout_ms + kReplicationPingMs;
    if (factor != 0 && data.age_ms > most_ms)
        return fmt::format("its data is {} s old, and `cluster-replica-validity-factor` allows {} s",
                           data.age_ms / 1000, most_ms / 1000);
    return {};
}

void ThisNode::look_at_election(std::int64_t now) {
    Node& self = nodes_.self();
    const bool is_ready = handover_.until_us != 0 && (handover_.is_forced || is_caught_up());
    const bool is_wanted = self.primary != nullptr && (self.primary->has_failed || is_ready);
    const bool is_lost = self.is_replica && self.primary == nullptr;
    if (election_.state == Election::State::leads) {
        if (host_.leads()) take_over(election_.epoch);
        return;
    }
    if (!is_wanted) {
        election_ = {};
        why_not_standing_ = is_lost ? "its primary has forgotten it, or is unknown" : "";
        return;
    }
    std::string reason = reason_not_to_stand();
    if (reason != why_not_standing_ && !reason.empty())
        log_warning("This replica does not take over from its failed primary: {}", reason);
    why_not_standing_ = std::move(reason);
    if (!why_not_standing_.empty()) {
        election_ = {};
        return;
    }
    if (election_.state == Election::State::asks && is_in_vain(now)) {
        log_notice("This replica got {} votes in epoch {}, too few, and asks again", election_.votes.size(),
                   election_.epoch);
        const int tries = election_.tries + 1;
        election_ = {};
        election_.tries = tries;
    }
    if (election_.state == Election::State::none) {
        // The verdict has to reach the voters, and this node's offset the other replicas.
        constexpr std::int64_t kSpreadUs = 100'000;
        const auto chance_us = static_cast<std::int64_t>(random_.below(kSpreadUs));
        election_.state = Election::State::waits;
        election_.begun_us = is_ready ? now : now + kSpreadUs + chance_us;
        if (!is_ready) tell(Audience::shard);
    }
    if (election_.state == Election::State::waits) {
        // Others with newer data come first, and one shard after the other: a voter has one vote in an epoch.
        constexpr std::int64_t kRankUs = 500'000;
        constexpr std::int64_t kShardUs = 250'000;
        const std::int64_t wait_us = is_ready ? 0 : rank() * kRankUs + failed_before() * kShardUs;
        if (now < election_.begun_us + wait_us) return;
        election_.state = Election::State::asks;
        election_.begun_us = now;
        election_.epoch = new_epoch();
        host_.save();
        log_notice("This replica asks for votes in epoch {}", election_.epoch);
    }
    constexpr std::int64_t kRepeatUs = 250'000;
    if (now - election_.asked_us >= kRepeatUs) ask_for_votes(now);
}

void ThisNode::ask_for_votes(std::int64_t now) {
    election_.asked_us = now;
    Message request = new_message(Kind::vote_request);
    request.current_epoch = election_.epoch;
    request.forces_vote = handover_.until_us != 0;
    for (Node* const node : others()) {
        if (!node->votes() || election_.votes.contains(node->id) || node->link == 0) continue;
        if (links_.at(node->link).is_open) send(node->link, request);
    }
}

void ThisNode::hear_vote(const Node& voter, const Message& message) {
    if (election_.state != Election::State::asks || !voter.votes() || message.current_epoch != election_.epoch) return;
    // Late votes: this node stood still, and its primary may have gone on meanwhile.
    const std::int64_t now = clock_.steady_us();
    const bool is_late = handover_.until_us != 0 && now >= handover_.until_us;
    if (is_late || is_in_vain(now)) return;
    election_.votes.insert(voter.id);
    if (election_.votes.size() < nodes_.voters() / 2 + 1) return;
    if (!reason_not_to_stand().empty()) return;  // its primary is back, and replaces its data
    log_notice("This replica has {} votes in epoch {}, and becomes primary", election_.votes.size(), election_.epoch);
    election_.state = Election::State::leads;
    host_.lead();
    look_at_election(clock_.steady_us());
}

void ThisNode::take_slots(const SlotSet& slots, std::uint64_t epoch) {
    Node& self = nodes_.self();
    nodes_.make_primary(self);
    slots.each([&](unsigned slot) { assign(slot, &self); });
    self.epoch = epoch;
    current_epoch_ = std::max(current_epoch_, epoch);
    vote_epoch_ = std::max(vote_epoch_, current_epoch_);  // the former primary may have voted in it
    election_ = {};
    end_handover();
    if (!host_.leads()) host_.lead();
}

void ThisNode::take_over(std::uint64_t epoch) {
    const SlotSet all = nodes_.leader().slots;
    const SlotSet slots = all.without(unclaimed_);
    // What the primary has given away is not the shard's any more, though the new owner may not have been heard yet.
    all.without(slots).each([&](unsigned slot) { assign(slot, nullptr); });
    take_slots(slots, epoch);
    nodes_.self().had_replicas = true;
    minority_us_ = 0;
    is_up_ = true;  // a majority has just said so
    changed();
    log_notice("This node is the primary of {} slots, in epoch {}", nodes_.self().slot_count, epoch);
    tell(Audience::all);
}

// Others know this node as the owner of slots in a later epoch: it ended before its nodes.conf said so.
bool ThisNode::resume_role(const SlotSet& known, std::uint64_t epoch, std::int64_t now) {
    if (epoch <= nodes_.leader().epoch) return false;
    SlotSet slots;
    known.each([&](unsigned slot) {
        const Node* const owner = nodes_.owner(slot);
        if (owner == nullptr || owner->epoch < epoch) slots.set(slot);
    });
    if (slots.empty() && nodes_.self().is_replica) return false;
    // What else it had was another node's by then.
    nodes_.self().slots.without(known).each([&](unsigned slot) { assign(slot, nullptr); });
    log_notice("This node has {} slots in epoch {}, as others know, and takes up that role again", slots.count(),
               epoch);
    take_slots(slots, epoch);
    fall_silent_without_data(now);
    changed();
    tell(Audience::all);
    return true;
}

// ---- Votes

void ThisNode::hear_vote_request(Node& candidate, const Message& message, std::int64_t now) {
    Node& self = nodes_.self();
    Node* const primary = candidate.primary;
    const auto refuse = [&](Bytes why) {
        std::string text = fmt::format("No vote for {} in epoch {}: {}", candidate.text(), message.current_epoch, why);
        if (text == last_refusal_) return;  // it asks again and again
        log_notice("{}", text);
        last_refusal_ = std::move(text);
    };
    if (!self.votes() || is_silent()) return;
    if (vote_ && vote_->candidate == candidate.id && vote_->epoch == message.current_epoch) {
        if (vote_->is_told) tell_vote();  // it may have got lost
        return;
    }
    if (message.current_epoch < current_epoch_) return refuse("the epoch is over");
    if (vote_epoch_ >= message.current_epoch) return refuse("this node has voted in it");
    if (primary == nullptr || !candidate.is_replica) return refuse("it is no replica of a known primary");
    if (!primary->has_failed && !message.forces_vote) return refuse("its primary is up");
    const bool is_another = !vote_ || vote_->candidate != candidate.id;
    if (is_another && now - primary->voted_us < 2 * timeout_us() && primary->voted_us != 0 && !message.forces_vote)
        return refuse("another one had the vote a moment ago");
    bool is_outdated = false;
    std::set<const Node*> told;
    message.slots.each([&](unsigned slot) {
        const Node* const owner = nodes_.owner(slot);
        if (owner == nullptr || owner->epoch <= message.epoch) return;
        is_outdated = true;
        if (!told.insert(owner).second) return;
        tell_of_owner(candidate, *owner);  // so that its next try can succeed
    });
    if (is_outdated) return refuse("it does not know the present epoch of its slots");
    vote_epoch_ = message.current_epoch;
    primary->voted_us = now;
    vote_ = Vote{.candidate = candidate.id, .epoch = message.current_epoch, .save = host_.save()};
    tell_vote();
}

void ThisNode::tell_vote() {
    const Saved saved = vote_->is_told ? Saved::yes : host_.saved(vote_->save);
    if (saved == Saved::not_yet) return;
    if (saved == Saved::no) {
        log_warning("This node can't vote, as it can't save that: its disk may be full");
        const Node* const candidate = nodes_.find(vote_->candidate);
        if (candidate != nullptr && candidate->primary != nullptr) candidate->primary->voted_us = 0;
        return vote_.reset();
    }
    Node* const candidate = nodes_.find(vote_->candidate);
    if (candidate == nullptr) return vote_.reset();
    if (!vote_->is_told) log_notice("This node votes for {} in epoch {}", candidate->text(), vote_->epoch);
    vote_->is_told = true;
    Message vote = new_message(Kind::vote);
    vote.current_epoch = vote_->epoch;  // others may have begun since
    send_to(*candidate, vote);
}

// ---- What an operator wants

bool ThisNode::is_caught_up() const { return handover_.offset && host_.data().offset >= *handover_.offset; }

void ThisNode::hear_hold(Node& replica, std::int64_t now) {
    if (nodes_.self().is_replica || replica.primary != &nodes_.self()) return;
    log_notice("Replica {} is to take over: writes wait", replica.text());
    // For longer than the replica tries: it may win in its last moment.
    constexpr std::int64_t kTimes = 2;
    handover_ = {.until_us = now + kTimes * settings_.manual_failover_timeout_ms * 1000,
                 .is_forced = false,
                 .asked_us = 0,
                 .offset = {},
                 .replica = replica.id};
    host_.hold_writes(true);
    if (replica.link != 0) send_ping(replica.link, Kind::ping, &replica);
}

void ThisNode::look_at_handover(std::int64_t now) {
    if (handover_.until_us == 0 || election_.state == Election::State::leads) return;
    if (now >= handover_.until_us) {
        const Bytes why = !nodes_.self().is_replica    ? "the replica did not take over. Writes go on"
                          : !why_not_standing_.empty() ? Bytes{why_not_standing_}
                          : handover_.offset           ? "too few votes"
                                                       : "the primary did not answer";
        log_warning("The failover that was asked for did not come about in time: {}", why);
        end_handover();
        election_ = {};
        return;
    }
    // The primary stays paused even without a bus link to the replica, which can still win the election.
    if (!nodes_.self().is_replica) return;
    if (nodes_.self().primary == nullptr) return end_handover();  // it was forgotten meanwhile
    constexpr std::int64_t kRepeatUs = 500'000;
    if (!handover_.is_forced && !handover_.offset && now - handover_.asked_us >= kRepeatUs) {
        handover_.asked_us = now;
        send_to(*nodes_.self().primary, new_message(Kind::hold));
    }
    if (is_caught_up()) look_at_election(now);
}

void ThisNode::end_handover() {
    const bool held = handover_.until_us != 0 && !handover_.replica.empty();
    handover_ = {};
    if (held) host_.hold_writes(false);
}

// ---- Replicas find their place

// The nodes forgot this replica, and it was added again: its place is where it was.
void ThisNode::find_lost_primary() {
    if (lost_primary_.empty()) return;
    const Node& self = nodes_.self();
    if (!self.is_replica || self.primary != nullptr) return lost_primary_.clear();  // it has another one since
    Node* const primary = nodes_.find(lost_primary_);
    if (primary == nullptr) return;
    lost_primary_.clear();
    log_notice("Node {} is known again: this one is its replica", primary->text());
    become_replica_of(*primary);
    tell(Audience::all);
}

// A replica copies from a primary only.
void ThisNode::follow_directly() {
    const Node* const own = nodes_.self().primary;
    if (own == nullptr || !own->is_replica || own->primary == nullptr || own->primary->is_self) return;
    log_notice("Node {} is a replica now: this one follows {}", own->text(), own->primary->text());
    become_replica_of(*own->primary);
    tell(Audience::all);
}

// One of the primaries with most replicas gives one away: that with the lowest id.
void ThisNode::look_for_orphans(std::int64_t now) {
    Node& self = nodes_.self();
    if (!settings_.allow_replica_migration || !is_up_ || self.primary == nullptr) return;
    const auto good = [](const Node& node) {
        return static_cast<std::size_t>(
            std::count_if(node.replicas.begin(), node.replicas.end(), [](const Node* one) { return one->is_up(); }));
    };
    std::size_t most = 0;
    Node* orphan = nullptr;
    for (Node* const node : others()) {
        if (node->is_replica || node->in_handshake) continue;
        const std::size_t replicas = good(*node);
        most = std::max(most, replicas);
        const bool is_orphan = replicas == 0 && node->slot_count > 0 && node->had_replicas && !node->has_failed;
        if (!is_orphan)
            node->orphaned_us = 0;
        else if (node->orphaned_us == 0)
            node->orphaned_us = now;
        constexpr std::int64_t kPatienceUs = 5'000'000;
        if (is_orphan && orphan == nullptr && now - node->orphaned_us > kPatienceUs) orphan = node;
    }
    const std::size_t own = good(*self.primary);
    if (orphan == nullptr || own < most || own < 2 || own <= static_cast<std::size_t>(settings_.migration_barrier))
        return;
    for (const Node* const node : others()) {
        if (node->is_replica || good(*node) < most) continue;
        for (const Node* const replica : node->replicas) {
            if (replica->is_up() && replica->id < self.id) return;
        }
    }
    log_notice("Node {} has no replica left: this one follows it from now on", orphan->text());
    become_replica_of(*orphan);
    tell(Audience::all);
}

}  // namespace keel::cluster
