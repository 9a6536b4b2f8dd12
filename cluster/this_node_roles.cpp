// SPDX-License-Identifier: BSD-3-Clause
//
// Role changes of this node: promotion, demotion, replica migration, and the restart of a primary without its data.
#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/this_node.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

namespace {

// Nodes that could replace this primary. They include a predecessor that has not learned of its demotion yet.
std::vector<Node*> possible_successors(const Nodes& nodes) {
    std::vector<Node*> found = nodes.others();
    std::erase_if(found, [&self = nodes.self()](const Node* node) {
        const bool is_member = node->primary == &self || (in_one_shard(*node, self) && node->slot_count == 0);
        return !is_member || node->no_failover;
    });
    return found;
}

// nodes.conf names a voter group that the voter file does not. The directory may be a copy or a backup of any age.
bool has_lost_voter_file(const Node& self, const DataState& data) {
    return data.is_voter && self.voter_group.digest != 0 && data.voter_group == 0;
}

}  // namespace

void ThisNode::poll_failover(std::int64_t now) {
    copy_.update(now);
    if (!election_.is_promoting()) manual_failover_.poll(election_.obstacle(), now);
    if (const auto epoch = election_.poll(now)) replace_primary(*epoch);
}

// ---- Promotion and demotion

void ThisNode::become_primary() {
    nodes_.make_primary(nodes_.self());
    election_.cancel();
    manual_failover_.end();
    lost_primary_.clear();
    if (!host_.is_primary()) host_.promote();
}

void ThisNode::become_replica_of(Node& primary) {
    Node& self = nodes_.self();
    KEEL_CHECK(!primary.is_self);
    const std::int64_t now = clock_.steady_us();
    const bool keeps_shard = in_one_shard(primary, self);
    copy_.update(now);
    if (!keeps_shard)
        copy_.on_shard_left();
    else if (is_silent_)
        copy_.discard();
    else if (!self.is_replica)
        copy_.on_demoted(manual_failover_.is_paused(), now);
    if (!keeps_shard) migration_.reset();
    nodes_.release_all(self);
    nodes_.make_replica(self, &primary);
    self.shard = primary.shard;
    election_.on_new_primary(now);
    manual_failover_.end();
    host_.replicate_from(primary);
    end_silence();
    config_changed();
}

void ThisNode::take_slots(const SlotSet& slots, std::uint64_t epoch) {
    Node& self = nodes_.self();
    // A primary that resumes without slots may have been replaced, and must not start an election among its voters.
    if (self.is_replica || !slots.empty()) become_primary();
    assign(slots, &self);
    self.epoch = epoch;
    epochs_.observe(epoch);
    vote_granter_.close_past_epochs();  // the former primary may have voted in them
}

void ThisNode::replace_primary(std::uint64_t epoch) {
    KEEL_CHECK(nodes_.self().is_replica && epoch <= epochs_.last_vote());
    const SlotSet all = nodes_.leader().slots;
    const SlotSet slots = all.without(unclaimed_);
    // Slots that the primary gave away no longer belong to the shard, even if their new owner is not known yet.
    assign(all.without(slots), nullptr);
    take_slots(slots, epoch);
    nodes_.self().had_replicas = true;
    minority_us_ = 0;
    is_up_ = true;  // no rejoin delay: this configuration is the newest
    config_changed();
    log_notice("This node is now the primary of {} slots, with config epoch {}", nodes_.self().slot_count, epoch);
    broadcast_pong(Audience::all);
}

// Other nodes know this one as a primary with a later config epoch: it restarted before nodes.conf recorded that.
bool ThisNode::resume_primary_role(const SlotSet& known, std::uint64_t epoch, std::int64_t now) {
    // Its own last epoch is no news: it has given up those slots since.
    if (epoch <= std::max(nodes_.leader().epoch, nodes_.self().epoch)) return false;
    SlotSet slots;
    known.each([&](unsigned slot) {
        const Node* const owner = nodes_.owner(slot);
        if (owner == nullptr || owner->epoch < epoch || unclaimed_.test(slot)) slots.set(slot);
    });
    if (slots.empty() && nodes_.self().is_replica) return false;
    assign(nodes_.self().slots.without(known), nullptr);
    log_notice("Resuming as the primary of {} slots with config epoch {}, as recorded by other nodes", slots.count(),
               epoch);
    const bool was_loading = !host_.data().is_complete;
    take_slots(slots, epoch);
    // The successor's claim may have arrived while this node still had slots, and is not evaluated again.
    if (nodes_.self().slot_count == 0 && retention_.has_successor())
        retention_.on_partly_replaced(*handover_.primary_of(nodes_.self().id));
    go_silent_if_empty(now);
    if (is_silent_ && was_loading) has_lost_history_ = true;
    config_changed();
    broadcast_pong(Audience::all);
    return true;
}

// ---- A primary that restarts without data

// Its replicas would resync and lose their data too. So would its voters, if it has data but has left their group.
void ThisNode::go_silent_if_empty(std::int64_t now) {
    const std::size_t replicas = possible_successors(nodes_).size();
    if (is_silent_ || nodes_.self().slot_count == 0 || replicas == 0) return;
    const DataState data = host_.data();
    if (!data.is_empty && !has_lost_voter_file(nodes_.self(), data)) return;
    is_silent_ = true;
    retention_.set_silent(true);
    silent_since_us_ = now;
    log_warning("This primary has started without {}. Checking whether one of its {} replicas has data",
                data.is_empty ? "data" : "its voter file", replicas);
}

// A replica with a greater offset proves that writes were lost here. This node then reports FAIL about itself, which starts
// the election at once. If no replica can have more, it serves its slots, as Redis does.
void ThisNode::poll_silence(std::int64_t now) {
    if (!is_silent_) return;
    Node& self = nodes_.self();
    const DataState data = host_.data();
    // Only the voters of its former group take precedence over such data, which may have been restored on purpose.
    const bool has_unverified_data = !data.is_empty && has_lost_voter_file(self, data);
    const std::uint64_t offset = has_lost_history_ ? 0 : data.offset;
    const bool is_early = now - silent_since_us_ < kStartDelayUs;  // it could not serve yet anyway
    bool is_behind = false;
    bool awaits_replica = false;
    std::int64_t voters_with_data = 0;
    for (const Node* const replica : possible_successors(nodes_)) {
        // The FAIL flag may come from nodes.conf, and is cleared only by a PONG.
        const bool is_unheard = replica->data_received_us == 0;
        const bool is_running = replica->is_up() || (!is_unheard && now - replica->data_received_us <= timeout_us());
        const bool is_eligible = !has_unverified_data || replica->voter_group.digest == self.voter_group.digest;
        const bool is_ahead = is_running && is_eligible && replica->offset > offset;
        is_behind = is_behind || is_ahead;
        if (is_ahead && replica->voter_group.digest != 0) ++voters_with_data;
        awaits_replica = awaits_replica || (is_unheard && (is_early || (is_running && replica->failures == 0)));
    }
    self.has_lost_data = is_behind;
    // Each voter can win and then fail to get its majority. The next replica has its turn only after that.
    const std::int64_t stuck_us =
        kVoterElectionUs * std::max<std::int64_t>(voters_with_data, self.voter_group.digest != 0 ? 1 : 0);
    if ((!is_behind && !awaits_replica) || now - silent_since_us_ > 2 * context_.election_timeout_us() + stuck_us) {
        log_warning("No replica with data has taken over: this primary serves its slots with {}",
                    data.is_empty ? "an empty dataset" : "the data that it has loaded");
        end_silence();
        return config_changed();
    }
    constexpr std::int64_t kResendUs = 500'000;
    if (!is_behind || now - own_fail_sent_us_ < kResendUs) return;
    own_fail_sent_us_ = now;
    detector_.broadcast_fail(self);
}

void ThisNode::end_silence() {
    if (!std::exchange(is_silent_, false)) return;
    retention_.set_silent(false);
    nodes_.self().has_lost_data = has_lost_history_ = false;
    for (Node* const node : nodes_.others()) {  // their PINGs are still unanswered
        if (node->inbound != 0) send_heartbeat(node->inbound, Kind::pong, node);
    }
}

// ---- Replicas that change their primary

// This replica was forgotten and then added again.
void ThisNode::rejoin_lost_primary() {
    if (lost_primary_.empty()) return;
    if (nodes_.self().primary != nullptr) return lost_primary_.clear();
    KEEL_CHECK(nodes_.self().is_replica);
    Node* const primary = nodes_.find(lost_primary_);
    if (primary == nullptr) return;
    lost_primary_.clear();
    log_notice("Node {} is known again; becoming its replica", primary->text());
    become_replica_of(*primary);
    broadcast_pong(Audience::all);
}

// An old nodes.conf can also make two nodes replicas of each other. Unless one resumes as the primary of its slots, the
// one with the greater offset ends that.
void ThisNode::avoid_chained_replication(std::int64_t now) {
    Node& self = nodes_.self();
    const Node* const own = self.primary;
    if (own == nullptr || own->primary != &self || election_.is_active()) {
        cycle_us_ = 0;
        if (own == nullptr || own->primary == nullptr || own->primary->primary == own) return;
        log_notice("Primary {} is now a replica; replicating from {} instead", own->text(), own->primary->text());
        become_replica_of(*own->primary);
        return broadcast_pong(Audience::all);
    }
    if (cycle_us_ == 0) cycle_us_ = now;
    const bool goes_first = offset() != own->offset ? offset() > own->offset : self.id < own->id;
    if (!goes_first || own->pong_received_us - cycle_us_ <= timeout_us()) return;
    log_warning(
        "This node and node {} are replicas of each other. This node keeps its keys, and becomes a primary without "
        "slots. Assign slots to it, or empty it and run CLUSTER REPLICATE",
        own->text());
    become_primary();
    migration_.reset();
    self.shard = new_id();
    config_changed();
    broadcast_pong(Audience::all);
}

// Among the replicas of the primaries with the most replicas, the one with the lowest id migrates. A voter stays, because
// its group needs it for a majority. So does a replica that is replacing its primary.
void ThisNode::migrate_to_orphaned_primary(std::int64_t now) {
    const Node& self = nodes_.self();
    if (!settings_.allow_replica_migration || !is_up_ || self.primary == nullptr || host_.data().is_voter) return;
    const auto count_up = [](const Node& node) {
        return static_cast<std::size_t>(
            std::count_if(node.replicas.begin(), node.replicas.end(), [](const Node* one) { return one->is_up(); }));
    };
    std::size_t max_replicas = 0;
    Node* orphan = nullptr;
    for (Node* const node : nodes_.others()) {
        if (node->is_replica || node->in_handshake) continue;
        const std::size_t replicas = count_up(*node);
        max_replicas = std::max(max_replicas, replicas);
        const bool is_orphan = replicas == 0 && node->slot_count > 0 && node->had_replicas && !node->is_fail;
        if (!is_orphan)
            node->orphaned_us = 0;
        else if (node->orphaned_us == 0)
            node->orphaned_us = now;
        constexpr std::int64_t kDelayUs = 5'000'000;
        if (is_orphan && orphan == nullptr && now - node->orphaned_us > kDelayUs) orphan = node;
    }
    const std::size_t own = count_up(*self.primary);
    const auto barrier = static_cast<std::size_t>(settings_.migration_barrier);
    if (orphan == nullptr || own < max_replicas || own < 2 || own <= barrier) return;
    if (manual_failover_.is_active() || election_.is_active()) return;
    // The only replica with the data stays until another one has synced.
    const auto has_data = [](const Node* one) { return !one->is_self && one->is_up() && one->offset > 0; };
    if (copy_.offset() > 0 && std::ranges::none_of(self.primary->replicas, has_data)) return;
    for (const Node* const node : nodes_.others()) {
        if (node->is_replica || count_up(*node) < max_replicas) continue;
        for (const Node* const replica : node->replicas) {
            if (replica->is_up() && replica->id < self.id) return;
        }
    }
    log_notice("Migrating to orphaned primary {}", orphan->text());
    become_replica_of(*orphan);
    broadcast_pong(Audience::all);
}

}  // namespace keel::cluster
