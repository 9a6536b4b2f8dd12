// SPDX-License-Identifier: BSD-3-Clause
//
// What has to be true after each step, and when all faults have ended (cluster_world.h).
#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <unordered_map>
#include <utility>

#include "cluster/message.h"
#include "tests/sim/cluster_world.h"

namespace keel::sim {

void ClusterWorld::note_trouble() {
    // knows() changes only with the life or id of some node, or with the ids or a saved address in the own table.
    std::uint64_t lives = 0;
    for (const auto& one : members_) {
        std::uint64_t id = 0;
        if (one->is_alive()) std::memcpy(&id, one->id().data(), sizeof(id));
        lives = (lives + one->life() + id) * 1'000'003;
    }
    for (const auto& one : members_) {
        const std::size_t own = index(one->number);
        Observed& observed = observed_[own];
        const std::uint64_t stamp =
            lives + (one->is_alive() ? one->requested_saves() + one->node().nodes().id_digest() : 0);
        if (std::exchange(observed.stamp, stamp) != stamp) {
            observed.unknown.clear();
            for (const auto& other : members_) {
                if (!knows(one->number, *other)) observed.unknown.push_back(index(other->number));
            }
        }
        for (const std::size_t other : observed.unknown) observed.trouble_us[other] = now_us_;
        if (!one->runs() || one->node().is_silent()) observed.away_us = now_us_;
        if (std::memchr(blocked_[own].data(), 1, members_.size()) == nullptr) continue;
        for (std::size_t other = 0; other < members_.size(); ++other) {
            if (blocked_[own][other] != 0) observed.trouble_us[other] = observed_[other].trouble_us[own] = now_us_;
        }
    }
}

// Where it is.
bool ClusterWorld::knows(int number, ClusterMember& other) {
    if (!member(number).is_alive() || !other.is_alive()) return false;
    const cluster::Node* const node = member(number).node().nodes().find(other.self().id);
    return node != nullptr && (node->is_self || node->at.ip == other.ip);
}

void ClusterWorld::check_step() {
    for (const auto& one : members_) {
        if (!one->runs()) continue;
        check_reign(*one);
        check_suspects(*one);
    }
}

void ClusterWorld::check_reign(ClusterMember& member) {
    const cluster::Node& self = member.self();
    if (!self.is_voting_primary() || has_lost_votes_) return;
    Observed& last = observed_[index(member.number)];
    if (last.reign_epoch == self.epoch && last.reign.id == self.id && last.reign.slots == self.slots) return;
    check_elected(member);
    if (!member.node().is_up()) return;
    check_served(member);
    last.reign = {self.id, self.slots};
    last.reign_epoch = self.epoch;
}

void ClusterWorld::check_elected(ClusterMember& member) {
    const cluster::Node& self = member.self();
    const auto [at, is_new] = reigns_.try_emplace(self.epoch);
    if (!is_new &&
        std::any_of(at->second.begin(), at->second.end(), [&](const Reign& one) { return one.id == self.id; }))
        return;
    at->second.push_back({self.id, {}});
    const bool has_votes = std::any_of(votes_.begin(), votes_.end(), [&](const auto& vote) {
        return vote.first.second == self.epoch && vote.second == self.id;
    });
    if (!has_votes) {
        if (self.epoch > members_.size()) own_epochs_.insert(self.epoch);
        return;
    }
    ++figures_.elections;
    if (member.led_without_data()) fail(fmt::format("{} takes over without the data of its primary", member.number));
    // Of one shard: where a third one has a new primary, that and the former may both have voted.
    const auto [elected, is_first] = elected_.emplace(std::pair{self.epoch, self.shard}, self.id);
    if (!is_first && elected->second != self.id && !own_epochs_.contains(self.epoch))
        fail(fmt::format("{} was elected in epoch {}, like another replica", member.number, self.epoch));
}

void ClusterWorld::check_served(ClusterMember& member) {
    const cluster::Node& self = member.self();
    if (own_epochs_.contains(self.epoch)) return;
    std::vector<Reign>& reigns = reigns_[self.epoch];
    const auto own = std::find_if(reigns.begin(), reigns.end(), [&](const Reign& one) { return one.id == self.id; });
    if (own == reigns.end() || own->slots == self.slots) return;
    own->slots = self.slots;
    for (const Reign& other : reigns) {
        if (other.id == self.id) continue;
        self.slots.each([&](unsigned slot) {
            if (other.slots.test(slot))
                fail(fmt::format("slot {} is served by {} in epoch {}, and by another node", slot, member.number,
                                 self.epoch));
        });
    }
}

void ClusterWorld::check_suspects(ClusterMember& member) {
    Observed& observed = observed_[index(member.number)];
    const std::vector<cluster::Node*>& suspects = member.node().nodes().pfail();
    if (std::ranges::equal(suspects, observed.suspects, {}, &cluster::Node::id)) return;
    const std::vector<std::string> before = std::exchange(observed.suspects, {});
    for (const cluster::Node* const node : suspects) {
        observed.suspects.push_back(node->id);
        if (std::ranges::find(before, node->id) != before.end()) continue;
        const ClusterMember* const accused = find(node->id);
        if (accused == nullptr) continue;
        const std::size_t other = index(accused->number);
        const std::int64_t since_us = now_us_ - std::max(observed.trouble_us[other], observed_[other].away_us);
        constexpr std::int64_t kReconnectUs = 2'000'000;
        if (since_us > settings.node_timeout_ms * 1000 + kReconnectUs)
            fail(fmt::format("{} suspects {}, which had no trouble for {} ms", member.number, accused->number,
                             since_us / 1000));
    }
}

void ClusterWorld::note_vote(int from, const std::string& packet, const End& to) {
    constexpr std::size_t kKindAt = 13;
    if (packet[kKindAt] != static_cast<char>(cluster::Kind::vote) || !holds(to)) return;
    const auto vote = cluster::parse_message(packet);
    if (!vote) return fail("a vote is damaged");
    const std::string& candidate = member(to.number).self().id;
    const auto [at, is_new] = votes_.emplace(std::pair{vote->sender, vote->current_epoch}, candidate);
    if (is_new) trace(fmt::format("{} votes for {} in epoch {}", from, to.number, vote->current_epoch));
    if (is_new && is_wild_ && one_in(4)) dying_.push_back(from);
    if (!is_new && at->second != candidate && !has_lost_votes_)
        fail(fmt::format("{} votes for {} in epoch {}, after it did for another node", from, to.number,
                         vote->current_epoch));
}

// ---- At the end

std::string ClusterWorld::disagreement() {
    std::map<std::uint64_t, int> epochs;
    for (const auto& one : members_) {
        if (!one->is_alive()) return fmt::format("{} does not run", one->number);
        const cluster::Node& self = one->self();
        if (self.is_voting_primary() && !epochs.emplace(self.epoch, one->number).second)
            return fmt::format("{} and {} both have epoch {}", one->number, epochs[self.epoch], self.epoch);
    }
    for (const auto& one : members_) {  // the most frequent reason, and the cheapest to find
        if (one->self().is_replica && !one->data().is_link_up)
            return fmt::format("{} has no link to its primary", one->number);
    }
    const cluster::Nodes& first = members_[0]->node().nodes();
    std::unordered_map<Bytes, const ClusterMember*, cluster::IdHash> by_id(members_.size());
    for (const auto& one : members_) by_id.emplace(one->id(), one.get());
    for (const auto& one : members_) {
        const cluster::Nodes& nodes = one->node().nodes();
        const int number = one->number;
        if (nodes.size() != members_.size()) return fmt::format("{} knows {} nodes", number, nodes.size());
        for (const auto& [id, node] : nodes.all()) {
            const ClusterMember* const real = by_id[id];
            if (real == nullptr) return fmt::format("{} knows a node {} that does not exist", number, id);
            const cluster::Node& self = real->self();
            const auto about = [&](const char* what) { return fmt::format("{} {} {}", number, what, real->number); };
            if (!node->is_up()) return about("suspects");
            if (!node->is_self && node->at.ip != real->ip) return about("has another address of");
            if (node->is_replica != self.is_replica) return about("does not know the role of");
            if (const cluster::Node* const same = first.find(id); same == nullptr || node->slots != same->slots)
                return about("and 0 disagree about slots of");
            if (node->is_voting_primary() && node->epoch != self.epoch) return about("does not know the epoch of");
            if (!node->is_replica) continue;
            if (node->primary == nullptr || self.primary == nullptr || node->primary->id != self.primary->id)
                return about("does not know the primary of");
            if (node->primary->is_replica) return about("sees a replica followed by");
        }
        if (!one->node().is_up()) return fmt::format("{} is down: {}", number, one->node().why_down());
        if (one->self().is_replica == one->is_primary()) return fmt::format("{} has not changed its role", number);
        if (!one->self().is_replica) continue;
        const ClusterMember& primary = *find(one->self().primary->id);
        if (one->data().offset + 100 < primary.data().offset)
            return fmt::format("{} does not copy the data of {}", number, primary.number);
    }
    return {};
}

}  // namespace keel::sim
