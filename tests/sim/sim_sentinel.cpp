// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/sim_sentinel.h"

#include <fmt/core.h>

#include <utility>

#include "protocol/base/number.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

SimSentinel::SimSentinel(Group& group, int number)
    : group_(group), number_(number), id_(fmt::format("{:040x}", 0xabc000 + number)) {}

const sentinel::Group* SimSentinel::watched_group() const {
    return sentinel_ == nullptr ? nullptr : sentinel_->groups().begin()->second.get();
}

void SimSentinel::start() {
    Saved saved;
    if (!group_.chance(4)) saved = saved_;  // else its file was lost
    group_.trace(fmt::format("sentinel {} starts, primary {}", number_, saved.group.primary.port - 1));
    links_.clear();
    sentinel_ = std::make_unique<sentinel::Sentinel>(id_, *this, group_.clock(), group_.random());
    const sentinel::GroupSettings settings{.quorum = 2, .down_after_ms = 1000, .failover_timeout_ms = 20'000};
    saved.group.leader_epoch = saved_.group.leader_epoch;
    sentinel_->monitor("group", saved.group, settings);
    sentinel_->restore_epoch(saved.epoch);
}

void SimSentinel::crash() {
    group_.trace(fmt::format("sentinel {} crashes", number_));
    sentinel_.reset();
    saved_us_ = 0;
    saved_count_ = save_count_;
    links_.clear();
}

void SimSentinel::step() {
    if (!alive() || paused_-- > 0) return;
    paused_ = 0;
    const std::int64_t now_us = group_.clock().steady_us();
    if (saved_us_ != 0 && now_us >= saved_us_) {
        saved_ = next_;
        saved_us_ = 0;
        saved_count_ = save_count_;
    }
    const std::map<std::uint64_t, Link> links = links_;
    for (const auto& [number, link] : links) {
        const bool reaches = group_.reaches(number_, link.to);
        const bool refuses = !group_.is_alive(link.to);
        if (!link.is_open && reaches && !refuses) {
            links_[number].is_open = true;
            sentinel_->on_connected("group", number);
        } else if (link.is_open && refuses && reaches) {
            links_[number].is_open = false;
            sentinel_->on_lost("group", number);
        }
    }
    if (now_us - ticked_us_ < sentinel_->tick_interval_us()) return;
    ticked_us_ = now_us;
    sentinel_->tick();
}

void SimSentinel::answer(std::uint64_t instance, sentinel::RequestKind request, const sentinel::Answer& answer) {
    if (alive() && links_.contains(instance) && links_[instance].is_open)
        sentinel_->on_answer("group", instance, request, answer);
}

void SimSentinel::send(const sentinel::Instance& to, sentinel::RequestKind request, std::vector<std::string> words) {
    const int other = to.address.port - 1;
    const std::uint64_t instance = to.number;
    group_.carry(number_, other, [this, instance, request, other, words = std::move(words)] {
        sentinel::Answer reply;
        if (!group_.answer_sentinel(other, words, reply)) return;
        group_.carry(other, number_, [this, instance, request, reply] { answer(instance, request, reply); });
    });
}

void SimSentinel::log(const std::string& text) { group_.trace(fmt::format("sentinel {}: {}", number_, text)); }

void SimSentinel::emit_event(Level, const std::string&, const std::string& event, const std::string& text) {
    group_.trace(fmt::format("sentinel {}: {} {}", number_, event, text));
    // An operator's failover needs no votes, and so no epoch of its own.
    if (event == "+elected-leader" && !watched_group()->is_forced()) group_.note_elected(number_, *watched_group());
    if (event == "+try-failover") group_.note_failover();
}

std::uint64_t SimSentinel::save() {
    ++save_count_;
    if (!alive() || sentinel_->groups().empty()) return save_count_;
    next_ = {sentinel_->epoch(), watched_group()->saved()};
    if (saved_us_ == 0)
        saved_us_ = group_.clock().steady_us() + 1 + static_cast<std::int64_t>(group_.random().below(10'000));
    return save_count_;
}

}  // namespace keel::sim
