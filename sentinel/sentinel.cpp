// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/sentinel.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace keel::sentinel {

Sentinel::Sentinel(std::string id, Host& host, const Clock& clock, Random& random)
    : host_(host), clock_(clock), random_(random), started_us_(clock.steady_us()) {
    common_.id = std::move(id);
}

Group* Sentinel::monitor(const std::string& name, const SavedGroup& saved, const GroupSettings& settings) {
    if (groups_.contains(name)) return nullptr;
    auto made = std::make_unique<Group>(name, saved, settings, common_, host_, clock_, random_);
    return groups_.emplace(name, std::move(made)).first->second.get();
}

bool Sentinel::remove(const std::string& name) { return groups_.erase(name) > 0; }

Group* Sentinel::find(const std::string& name) {
    const auto found = groups_.find(name);
    return found == groups_.end() ? nullptr : found->second.get();
}

template <class Act>
void Sentinel::with(const std::string& name, std::uint64_t instance, const Act& act) {
    Group* const group = find(name);
    if (group == nullptr) return;
    if (Instance* const found = group->find(instance)) act(*group, *found);
}

bool Sentinel::move(const repl::Address& from, const repl::Address& to) {
    bool is_primary = false;
    for (const auto& [name, group] : groups_) {
        is_primary = is_primary || group->primary().address == from;
        group->move(from, to);
    }
    return is_primary;
}

bool Sentinel::are_distinct_servers(const repl::Address& a, const repl::Address& b) const {
    return std::any_of(groups_.begin(), groups_.end(), [&](const auto& entry) {
        return entry.second->server_at(a) != nullptr && entry.second->server_at(b) != nullptr;
    });
}

void Sentinel::on_connected(const std::string& name, std::uint64_t instance) {
    with(name, instance, [](Group& group, Instance& found) { group.on_connected(found); });
}

void Sentinel::on_lost(const std::string& name, std::uint64_t instance) {
    with(name, instance, [this](Group&, Instance& found) {
        found.is_connected = false;
        found.disconnected_us = clock_.steady_us();
    });
}

void Sentinel::on_answer(const std::string& name, std::uint64_t instance, RequestKind request, const Answer& answer) {
    with(name, instance, [&](Group& group, Instance& found) { group.on_answer(found, request, answer); });
}

void Sentinel::on_hello(Bytes text) {
    const auto hello = Hello::parse(text);
    if (!hello) return;
    if (hello->id == common_.id) return on_own_id(*hello);
    if (std::max(hello->epoch, hello->primary_epoch) > common_.epoch + kMaxEpochStep) return;
    if (Group* const group = find(hello->group)) group->on_hello(*hello);
}

// This Sentinel receives its own hellos. One from an address that it never announced means that its file was copied, and the
// two would count as one. The Sentinel that started later takes a new id.
void Sentinel::on_own_id(const Hello& hello) {
    constexpr std::int64_t kNewUs = 60 * kSecondUs;
    constexpr std::int64_t kPatienceUs = 10 * kSecondUs;
    if (common_.has_announced(hello.from)) return;
    const std::int64_t now_us = clock_.steady_us();
    if (twin_us_ == 0) twin_us_ = now_us;
    if (now_us - started_us_ > kNewUs && now_us - twin_us_ < kPatienceUs) return;
    twin_us_ = 0;
    for (char& c : common_.id) c = "0123456789abcdef"[random_.below(16)];
    host_.emit_event(Host::Level::warning, {}, "+new-id",
                     fmt::format("{} {} {} #duplicate Sentinel id; this Sentinel now uses {}", hello.id,
                                 hello.from.host, hello.from.port, common_.id));
    host_.save();
}

Sentinel::DownReply Sentinel::handle_is_primary_down(const repl::Address& primary, std::uint64_t epoch,
                                                     const std::string& candidate) {
    const repl::Address known = host_.known_as(primary);
    for (const auto& [name, group] : groups_) {
        if (group->primary().address != known) continue;
        const bool is_down = group->primary().is_sdown && !is_tilted();
        const bool wants_vote = candidate != "*" && epoch <= common_.epoch + kMaxEpochStep;
        return {is_down, wants_vote ? group->vote(epoch, candidate) : Group::Vote{}};
    }
    return {};
}

std::int64_t Sentinel::tick_interval_us() const {
    const bool has_failover = std::any_of(groups_.begin(), groups_.end(),
                                          [](const auto& one) { return one.second->state() != Group::State::none; });
    return has_failover ? kFailoverTickUs : kTickUs;
}

void Sentinel::tick() {
    const std::int64_t now_us = clock_.steady_us();
    const std::int64_t before_us = std::exchange(ticked_us_, now_us);
    if (before_us != 0 && now_us - before_us > common_.times.tilt_trigger_ms * kMsUs) {
        tilted_us_ = now_us;
        ++tilt_count_;
        host_.emit_event(Host::Level::warning, {}, "+tilt", "#tilt mode entered");
    } else if (tilted_us_ != 0 && now_us - tilted_us_ >= common_.times.tilt_ms * kMsUs) {
        tilted_us_ = 0;
        host_.emit_event(Host::Level::warning, {}, "-tilt", "#tilt mode exited");
    }
    for (const auto& [name, group] : groups_) group->tick(is_tilted());
}

}  // namespace keel::sentinel
