// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/replay_plan.h"

#include <algorithm>
#include <utility>

namespace keel::stores {

namespace {

constexpr std::int64_t kReplayPauseUs = 100'000;
constexpr std::int64_t kMaxPlanDelayUs = 1'000'000;
constexpr std::size_t kMaxReplayGroups = 32;
constexpr std::size_t kMaxReplayPairs = 4;  // around one key
constexpr std::size_t kMaxReplaySteps = 1000;
constexpr std::size_t kMaxReplayKeys = 500;

}  // namespace

void ReplayPlan::on_rejected(const PendingWrites::Write& write) {
    const std::string& key = write.keys.front().name;
    std::erase(rejected_, key);
    rejected_.push_back(key);
    if (rejected_.size() > kMaxReplayKeys) rejected_.pop_front();
    if (writes_.rejections().size() < 2) return;
    needs_plan_ = true;
    if (write.rejection_count == 1) unplanned_offset_ = std::min(unplanned_offset_, write.offset);
}

void ReplayPlan::on_group_rejected(std::int64_t now_us) {
    next_plan_us_ = std::max(next_plan_us_, now_us) + kReplayPauseUs;
}

// The halves of a rejected batch are due at once, and may have further keys of a group. But so are expedited writes
// and retries, which may never end.
bool ReplayPlan::tick(std::int64_t now_us) {
    if (!needs_plan_ || has_group() || now_us < next_plan_us_) return false;
    plan_deadline_us_ = std::min(plan_deadline_us_, now_us + kMaxPlanDelayUs);
    for (const auto state : {PendingWrites::State::running, PendingWrites::State::queued}) {
        const bool is_due = !writes_.in(state).empty() && writes_.in(state).front()->due_us == 0;
        if (is_due && now_us < plan_deadline_us_) return false;
    }
    plan_deadline_us_ = INT64_MAX;
    needs_plan_ = false;
    next_plan_us_ = now_us + kReplayPauseUs;
    planned_offset_ = std::exchange(unplanned_offset_, UINT64_MAX);
    plan();
    return true;
}

void ReplayPlan::clear() {
    rejected_.clear();
    groups_.clear();
    needs_plan_ = false;
    plan_deadline_us_ = INT64_MAX;
    unplanned_offset_ = UINT64_MAX;
}

// A row that has timed out would hold up the group.
void ReplayPlan::add_member(WriteJournal::Group& group, Bytes key) const {
    const std::optional<PendingWrites::Position> write = writes_.find(key);
    if (!write || (*write)->state == PendingWrites::State::saved) return;
    if ((*write)->rejection_count != 0 && (*write)->lone_failures == 0) group.emplace(key, *write);
}

void ReplayPlan::add_group(const Keys& keys) {
    if (keys.size() > 1 && groups_.size() < kMaxReplayGroups && std::ranges::find(groups_, keys) == groups_.end())
        groups_.push_back(keys);
}

void ReplayPlan::plan() {
    WriteJournal::Group members;
    for (const std::string& key : rejected_) add_member(members, key);
    const std::vector<WriteJournal::Step> steps = journal_.steps(members, has_hashes_);
    const auto key_at = [&steps](std::size_t i) -> const std::string& { return steps[i].write->keys.front().name; };
    std::map<std::string, std::size_t> first_steps;
    Keys all;
    for (std::size_t i = 0; i < steps.size(); ++i) {
        if (all.insert(key_at(i)).second) first_steps[key_at(i)] = i;
    }
    add_group(all);
    for (std::size_t last = steps.size(); last-- > 0 && groups_.size() < kMaxReplayGroups;) {
        if (!steps[last].is_last) continue;
        Keys enclosed{key_at(last)};
        std::vector<std::size_t> nearest;
        for (std::size_t i = last; i > first_steps[key_at(last)] && last - i < kMaxReplaySteps; --i) {
            if (enclosed.insert(key_at(i)).second && nearest.size() < kMaxReplayPairs) nearest.push_back(i);
        }
        add_group(enclosed);
        for (const std::size_t i : nearest) add_group({key_at(last), key_at(i)});
    }
}

std::vector<WriteJournal::Step> ReplayPlan::take_group() {
    while (has_group()) {
        WriteJournal::Group group;
        for (const std::string& key : groups_.front()) add_member(group, key);
        groups_.pop_front();
        if (group.size() < 2) continue;
        std::vector<WriteJournal::Step> steps = journal_.steps(group, has_hashes_);
        if (steps.size() <= kMaxReplaySteps && std::ranges::count(steps, true, &WriteJournal::Step::is_last) > 1)
            return steps;
        next_plan_us_ += kReplayPauseUs;
        break;  // one pass over the journal at a time
    }
    return {};
}

}  // namespace keel::stores
