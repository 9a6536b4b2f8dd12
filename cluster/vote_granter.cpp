// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/vote_granter.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

void VoteGranter::handle_request(Node& candidate, const Message& message, std::int64_t now) {
    if (!may_vote(candidate, message)) return;
    const std::uint64_t epoch = message.current_epoch;
    if (const auto vote = votes_.find(epoch); vote != votes_.end() && vote->second.candidate == candidate.id) {
        if (vote->second.is_sent) send_vote(candidate, epoch);
        return;
    }
    // The vote was loaded from nodes.conf, or this node used the epoch itself.
    if (cx_.epochs.last_vote() != last_granted_) closed_epoch_ = cx_.epochs.last_vote();
    if (const char* const denial = find_denial(candidate, message)) {
        std::string text = fmt::format("Failover vote denied to {} for epoch {}: {}", candidate.text(), epoch, denial);
        if (text != last_denial_) log_notice("{}", text);
        last_denial_ = std::move(text);
        return;
    }
    KEEL_CHECK(epoch > closed_epoch_ && !votes_.contains(epoch));
    cx_.epochs.record_vote(epoch);
    last_granted_ = cx_.epochs.last_vote();
    votes_[epoch] = {.candidate = candidate.id, .shard = candidate.shard, .save = cx_.host.save(), .granted_us = now};
    poll(now);
}

bool VoteGranter::may_vote(const Node& candidate, const Message& message) const {
    const Node& self = cx_.nodes.self();
    if (!self.is_replica) return self.is_voting_primary();
    return message.is_nominated && (candidate.primary == self.primary ? copy_.is_shard_voter() : copy_.is_nominated());
}

const char* VoteGranter::find_denial(Node& candidate, const Message& message) {
    const std::uint64_t epoch = message.current_epoch;
    if (epoch < cx_.epochs.current() && !is_overtaken_by_other_shards(candidate, epoch))
        return "a later epoch has begun";
    if (epoch <= closed_epoch_ || votes_.contains(epoch)) return "this node has already voted in that epoch";
    if (candidate.primary == nullptr) return "it is not a replica of a known primary";
    const bool has_failed = candidate.primary->is_fail || candidate.primary->has_lost_data;  // possibly this node
    if (!has_failed && !message.forces_vote) return "its primary is up";
    const bool is_manual = message.forces_vote && !message.is_nominated;
    if (const char* const sign = is_manual ? nullptr : find_sign_of_foreign_data(cx_.nodes, candidate)) return sign;
    if (correct_stale_slots(candidate, message)) return "one of its slots has an owner with a later config epoch";
    if (epoch <= candidate.primary->epoch) return "the epoch is not later than the config epoch of its primary";
    // A slot migration ends only once a majority of the voters has it, so one of those that vote knows of it.
    const bool is_behind = candidate.primary == cx_.nodes.self().primary && message.offset < copy_.offset();
    if (is_behind && message.slots.without(unclaimed_) != candidate.primary->slots.without(unclaimed_))
        return "it has missed a change of the shard's slots";
    return nullptr;
}

bool VoteGranter::is_overtaken_by_other_shards(const Node& candidate, std::uint64_t epoch) const {
    const auto later = votes_.upper_bound(epoch);
    return later != votes_.end() &&
           std::none_of(later, votes_.end(), [&](const auto& vote) { return vote.second.shard == candidate.shard; });
}

// Sends the current owners of slots that the candidate claims with an old config epoch, so that its next attempt can
// succeed. False: there are none.
bool VoteGranter::correct_stale_slots(Node& candidate, const Message& message) {
    std::set<const Node*> sent;
    message.slots.without(unclaimed_).each([&](unsigned slot) {
        const Node* const owner = cx_.nodes.owner(slot);
        if (owner != nullptr && owner->epoch > message.epoch && sent.insert(owner).second)
            cx_.bus.send_update(candidate, *owner);
    });
    return !sent.empty();
}

void VoteGranter::poll(std::int64_t now) {
    for (auto at = votes_.begin(); at != votes_.end();) {
        const bool is_expired = now - at->second.granted_us > cx_.election_timeout_us();
        if (!is_expired && send_if_saved(at->first, at->second)) {
            ++at;
        } else {
            closed_epoch_ = std::max(closed_epoch_, at->first);
            at = votes_.erase(at);
        }
    }
}

void VoteGranter::close_past_epochs() {
    cx_.epochs.record_vote(cx_.epochs.current());
    closed_epoch_ = cx_.epochs.current();
}

void VoteGranter::clear() {
    votes_.clear();
    closed_epoch_ = last_granted_ = 0;
}

bool VoteGranter::send_if_saved(std::uint64_t epoch, Vote& vote) {
    if (vote.is_sent) return true;
    const Saved saved = cx_.host.saved(vote.save);
    if (saved == Saved::not_yet) return true;
    if (saved == Saved::no) {
        log_warning("Cannot vote in epoch {}: nodes.conf cannot be saved. Check the disk", epoch);
        return false;
    }
    Node* const candidate = cx_.nodes.find(vote.candidate);
    if (candidate == nullptr) return false;
    log_notice("Failover vote granted to {} for epoch {}", candidate->text(), epoch);
    vote.is_sent = true;
    send_vote(*candidate, epoch);
    return true;
}

void VoteGranter::send_vote(Node& candidate, std::uint64_t epoch) {
    KEEL_CHECK(epoch <= cx_.epochs.last_vote());
    Message message = cx_.bus.new_message(Kind::vote);
    message.current_epoch = epoch;
    cx_.bus.send_to(candidate, message);
}

}  // namespace keel::cluster
