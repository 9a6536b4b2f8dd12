// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_migration_tool.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/log.h"

namespace keel::sim {

ReshardTool::ReshardTool(ClusterWorld& world, MigrationKeys& keys, ReplicatedSetSlots& replicated, unsigned slot,
                         ClusterMember& source, ClusterMember& target, Plan plan)
    : world_(world),
      keys_(keys),
      replicated_(replicated),
      slot_(slot),
      source_(source),
      target_(target),
      plan_(plan),
      source_life_(source.life()),
      target_life_(target.life()),
      target_shard_(target.self().shard),
      keys_to_leave_(plan == Plan::finish ? 0 : keys.keys_in(source, slot).size() / 2) {
    using Action = cluster::SetSlot::Action;
    const auto add = [&](ClusterMember& member, Action action, const ClusterMember& node) {
        steps_.push_back({&member, cluster::SetSlot{.action = action, .slot = slot, .node = node.self().id}});
    };
    add(target, Action::importing, source);
    add(source, Action::migrating, target);
    steps_.push_back({&source, std::nullopt});
    if (plan == Plan::finish || plan == Plan::assign_early) {
        add(target, Action::node, target);
        add(source, Action::node, target);
    }
    if (plan == Plan::stable_on_target || plan == Plan::stable_on_both) add(target, Action::stable, target);
    if (plan == Plan::stable_on_both) add(source, Action::stable, source);
    world.trace(fmt::format("slot {} migrates from {} to {}, plan {}", slot, source.number, target.number,
                            static_cast<int>(plan)));
    enter(Phase::idle);
}

void ReshardTool::enter(Phase phase) {
    constexpr std::uint64_t kMaxDelayUs = 40'000;
    constexpr std::int64_t kTimeoutUs = 6'000'000;
    phase_ = phase;
    not_before_us_ = world_.now_us() + static_cast<std::int64_t>(world_.random().below(kMaxDelayUs));
    deadline_us_ = world_.now_us() + kTimeoutUs;
}

void ReshardTool::next_step() {
    steps_.pop_front();
    enter(Phase::idle);
}

void ReshardTool::stop(const std::string& reason) {
    world_.trace(fmt::format("the migration of slot {} stops: {}", slot_, reason));
    keys_.unlock(key_);
    has_stopped_ = true;
    steps_.clear();
}

void ReshardTool::step() {
    if (is_done() || world_.now_us() < not_before_us_) return;
    if (phase_ == Phase::deleted) {  // the key stays locked even if the tool has gone
        const bool is_settled = !entry_.is_on(source_) || keys_.is_committed(entry_);
        if (!is_settled && !world_.plan().lacks(Rule::source_commit)) return;
        keys_.unlock(key_);
        return enter(Phase::idle);
    }
    ClusterMember& member = *steps_.front().member;
    const std::uint64_t life = &member == &source_ ? source_life_ : target_life_;
    if (!member.is_alive() || member.life() != life) return stop("connection lost");
    if (world_.now_us() > deadline_us_) return stop("timeout");
    if (!member.runs() || member.is_held()) return;
    log_role(static_cast<char>('0' + member.number));
    if (phase_ != Phase::saving && (member.self().is_replica || !member.is_primary())) return stop("not a primary");
    if (const auto command = steps_.front().command) return set_slot(member, *command);
    migrate();
}

// ---- SETSLOT

bool ReshardTool::online_replicas_have_entry(ClusterMember& primary) const {
    const std::vector<cluster::Node*>& replicas = primary.self().replicas;
    return std::all_of(replicas.begin(), replicas.end(), [&](const cluster::Node* node) {
        const ClusterMember* const replica = world_.at_address(node->at.ip);
        return replica == nullptr || !replica->data().is_link_up || entry_.is_on(*replica);
    });
}

void ReshardTool::set_slot(ClusterMember& member, const cluster::SetSlot& command) {
    if (phase_ == Phase::saving) {
        if (member.saved(save_) != cluster::Saved::not_yet) next_step();
        return;
    }
    if (const Status valid = member.node().migration().check(command); !valid)
        return stop(std::string{valid.error().text()});
    if (phase_ == Phase::idle) {
        entry_ = keys_.append_marker(member);
        replicated_[entry_.id] = command;
        return enter(Phase::replicating);
    }
    if (!online_replicas_have_entry(member)) return;
    world_.trace(fmt::format("{} runs SETSLOT {}, action {}", member.number, slot_, static_cast<int>(command.action)));
    member.node().set_slot(command);
    save_ = member.save();
    enter(Phase::saving);
}

// ---- MIGRATE

void ReshardTool::migrate() {
    if (phase_ == Phase::idle) return restore_next_key();
    if (!target_.is_alive() || target_.life() != target_life_ || target_.self().is_replica) return stop("IOERR");
    if (!keys_.is_committed(entry_) && !world_.plan().lacks(Rule::target_commit)) return;
    entry_ = keys_.remove(source_, slot_, key_);
    enter(Phase::deleted);
}

void ReshardTool::restore_next_key() {
    const std::vector<MigrationKeys::Key> left = keys_.keys_in(source_, slot_);
    if (left.size() <= keys_to_leave_) {
        // Assigning the slot would expose the older copy of a key, on any server.
        if (plan_ == Plan::assign_early && keys_.has_duplicates(slot_)) return stop("a key exists twice");
        return next_step();
    }
    const cluster::Nodes& nodes = source_.node().nodes();
    if (!source_.node().is_up() || nodes.owner(slot_) != &nodes.self()) return stop("the source redirects MIGRATE");
    if (!target_.is_alive() || target_.life() != target_life_) return stop("IOERR");
    if (!target_.runs() || target_.is_held() || !world_.reaches(source_.number, target_.number)) return;
    const cluster::Nodes& theirs = target_.node().nodes();
    const bool accepts = theirs.arrives_from(slot_) != nullptr || theirs.owner(slot_) == &theirs.self();
    if (!accepts || theirs.self().is_replica || !target_.node().is_up()) return stop("the target redirects RESTORE");
    key_ = left.front();
    keys_.lock(source_, key_);
    entry_ = keys_.copy(source_, target_, slot_, key_);
    enter(Phase::restored);
}

}  // namespace keel::sim
