// SPDX-License-Identifier: BSD-3-Clause
//
// Membership of a group: replicas that the primary lists, Sentinels that send hello messages, and the operator's changes.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "sentinel/group.h"

namespace keel::sentinel {

namespace {

template <class Predicate>
Instance* find_member(const Group::Members& members, const Predicate& matches) {
    const auto found = std::find_if(members.begin(), members.end(), [&](const auto& one) { return matches(*one); });
    return found == members.end() ? nullptr : found->get();
}

}  // namespace

std::unique_ptr<Instance> Group::make(Instance::Kind kind, const repl::Address& address, const std::string& id) {
    auto made = std::make_unique<Instance>();
    made->number = common_.next_number++;
    made->kind = kind;
    made->address = address;
    made->id = id;
    made->last_ok_reply_us = made->last_reply_us = made->role_us = made->hello_received_us = made->discovered_us =
        clock_.steady_us();
    host_.watch(name_, *made);
    return made;
}

Instance* Group::find(std::uint64_t number) const {
    Instance* found = nullptr;
    each([&](Instance& instance) { found = instance.number == number ? &instance : found; });
    return found;
}

Instance* Group::server_at(const repl::Address& address) const {
    if (primary_->address == address) return primary_.get();
    return find_member(replicas_, [&address](const Instance& replica) { return replica.address == address; });
}

Instance* Group::sentinel_with(const std::string& id) const {
    return find_member(sentinels_, [&id](const Instance& sentinel) { return sentinel.id == id; });
}

Instance* Group::sentinel_at(const repl::Address& address) const {
    return find_member(sentinels_, [&address](const Instance& sentinel) { return sentinel.address == address; });
}

void Group::drop(Members& from, const Instance* instance) {
    KEEL_CHECK(instance != promoted_);
    host_.forget(*instance);
    std::erase_if(from, [instance](const auto& one) { return one.get() == instance; });
}

void Group::set_address(Instance& instance, const repl::Address& address) {
    host_.forget(instance);
    instance.is_connected = false;
    instance.address = address;
    instance.leader.clear();  // the vote of the process at the old address
    instance.reports_primary_down = false;
    host_.watch(name_, instance);
}

bool Group::add_replica(const repl::Address& address) {
    constexpr std::size_t kMaxKnownReplicas = 1000;
    if (address.host.empty() || address.port == 0 || replicas_.size() >= kMaxKnownReplicas) return false;
    if (server_at(address) != nullptr) return false;
    replicas_.push_back(make(Instance::Kind::replica, address));
    return true;
}

void Group::discover_replica(const repl::Address& address) {
    if (!add_replica(address)) return;
    replica_added_us_ = clock_.steady_us();
    emit_event(Host::Level::notice, "+slave", *replicas_.back());
    host_.save();
}

// Any client can publish a hello, and each known Sentinel raises the majority. So only two may be known that were never reached.
bool Group::make_room_for_sentinel() {
    constexpr std::size_t kMaxUnreached = 2;
    constexpr std::int64_t kReplaceUnreachedUs = 10 * kSecondUs;
    const auto unreached = static_cast<std::size_t>(
        std::count_if(sentinels_.begin(), sentinels_.end(), [](const auto& one) { return !one->was_reached; }));
    if (unreached < kMaxUnreached && sentinels_.size() < kMaxSentinels) return true;
    if (!std::exchange(has_logged_sentinel_limit_, true))
        host_.log(
            fmt::format("Ignoring new Sentinels of {}: {} of the {} known ones have never been reachable. Check "
                        "their announced addresses and sentinel-pass",
                        name_, unreached, sentinels_.size()));
    const Instance* const old = find_member(sentinels_, [this](const Instance& one) {
        return !one.was_reached && clock_.steady_us() - one.discovered_us > kReplaceUnreachedUs;
    });
    if (old == nullptr) return false;
    emit_event(Host::Level::notice, "-sentinel", *old, "never reached");
    drop(sentinels_, old);
    return true;
}

void Group::discover_sentinel(const repl::Address& address, const std::string& id) {
    if (id == common_.id) return;
    Instance* const known = sentinel_with(id);
    Instance* const occupant = sentinel_at(address);
    if (known != nullptr && known == occupant) return;
    if (occupant != nullptr) emit_event(Host::Level::notice, "+sentinel-invalid-addr", *occupant);
    if (known != nullptr) {
        // The displaced Sentinel still counts towards the majority. Its next hello corrects the address.
        if (occupant != nullptr) set_address(*occupant, known->address);
        set_address(*known, address);
        const repl::Address shown = host_.shown(address);
        emit_event(Host::Level::notice, "+sentinel-address-switch", *primary_,
                   fmt::format("ip {} port {} for {}", shown.host, shown.port, id));
    } else {
        // A new id at a known address: the Sentinel has lost its file.
        const bool was_reached = occupant != nullptr && occupant->was_reached;
        if (occupant != nullptr)
            drop(sentinels_, occupant);
        else if (!make_room_for_sentinel())
            return;
        sentinels_.push_back(make(Instance::Kind::sentinel, address, id));
        sentinels_.back()->was_reached = was_reached;
        emit_event(Host::Level::notice, "+sentinel", *sentinels_.back());
    }
    host_.save();
}

void Group::reset() {
    if (state_ != State::none) {
        host_.log(fmt::format("Failover of {} in epoch {} canceled by SENTINEL RESET", name_, failover_epoch_));
        // The configuration epoch already belongs to the promoted replica.
        if (state_ == State::reconf_replicas)
            end_failover(false);
        else
            set_state(State::none);
    }
    for (const auto& replica : replicas_) before_reset_.replicas.push_back(replica->address);
    for (const auto& sentinel : sentinels_) before_reset_.sentinels.emplace_back(sentinel->id, sentinel->address);
    while (!replicas_.empty()) drop(replicas_, replicas_.back().get());
    while (!sentinels_.empty()) drop(sentinels_, sentinels_.back().get());
    const repl::Address address = primary_->address;
    host_.forget(*primary_);
    primary_ = make(Instance::Kind::primary, address);
    primary_data_ = PrimaryData::unchecked;
    diverged_us_ = next_attempt_us_ = 0;
    is_odown_ = false;
    emit_event(Host::Level::warning, "+reset-master", *primary_);
    host_.save();
    check_invariants();
}

void Group::undo_reset() {
    SavedGroup before;
    std::swap(before, before_reset_);  // GCC 12 warns about std::exchange here
    for (const repl::Address& replica : before.replicas) discover_replica(replica);
    for (const auto& [id, address] : before.sentinels) {
        if (sentinel_with(id) != nullptr || sentinel_at(address) != nullptr) continue;
        discover_sentinel(address, id);
        if (Instance* const sentinel = sentinel_with(id)) sentinel->was_reached = true;
    }
}

bool Group::forget(const repl::Address& address) {
    const repl::Address known = host_.known_as(address);
    for (Members* const members : {&replicas_, &sentinels_}) {
        const Instance* const found =
            find_member(*members, [&known](const Instance& one) { return one.address == known; });
        if (found == nullptr || found == promoted_) continue;
        emit_event(Host::Level::warning, members == &replicas_ ? "-slave" : "-sentinel", *found);
        drop(*members, found);
        host_.save();
        return true;
    }
    return false;
}

void Group::reconnect(Instance::Kind kind) {
    each([&](Instance& instance) {
        if ((instance.kind == Instance::Kind::sentinel) != (kind == Instance::Kind::sentinel)) return;
        instance.auth_error.clear();
        host_.reconnect(instance);
    });
}

void Group::move(const repl::Address& from, const repl::Address& to) {
    Instance* const server = server_at(from);
    Instance* const other = server_at(to);  // if both exist, one server is known by two names
    if (server == primary_.get()) {
        if (other != nullptr && other != server && other != promoted_) drop(replicas_, other);
        set_address(*server, to);
    } else if (server != nullptr && other == nullptr) {
        set_address(*server, to);
    } else if (server != nullptr && server != promoted_) {
        drop(replicas_, server);
    }
    for (const auto& sentinel : sentinels_) {
        if (sentinel->address == from) set_address(*sentinel, to);
    }
    host_.save();
}

// The old primary stays known as a replica, so that it is demoted when it is reachable again.
void Group::switch_primary(const repl::Address& address) {
    KEEL_CHECK(state_ == State::none);
    const std::int64_t now_us = clock_.steady_us();
    const repl::Address from = host_.shown(primary_->address);
    const repl::Address to = host_.shown(address);
    host_.emit_event(Host::Level::warning, name_, "+switch-master",
                     fmt::format("{} {} {} {} {}", name_, from.host, from.port, to.host, to.port));
    if (address != primary_->address) {
        const auto found = std::find_if(replicas_.begin(), replicas_.end(),
                                        [&address](const auto& replica) { return replica->address == address; });
        std::unique_ptr<Instance> next;
        if (found != replicas_.end()) {
            next = std::move(*found);
            replicas_.erase(found);
        } else {
            next = make(Instance::Kind::primary, address);
        }
        next->kind = Instance::Kind::primary;
        next->awaits_demotion = false;
        primary_->kind = Instance::Kind::replica;
        primary_->awaits_demotion = true;
        primary_->hello_sent_us = now_us;  // SLAVEOF goes first, because PUBLISH blocks while writes are paused
        replicas_.push_back(std::exchange(primary_, std::move(next)));
    }
    each([now_us](Instance& instance) {
        const std::int32_t priority = instance.report.priority;
        instance.report = {};
        instance.report.priority = priority;
        instance.info_us = instance.info_sent_us = instance.replicaof_us = 0;
        instance.role_us = now_us;
        instance.reports_primary_down = false;
        instance.leader.clear();
    });
    primary_data_ = PrimaryData::unchecked;
    diverged_us_ = 0;
    is_odown_ = primary_->is_sdown = false;
    for (const auto& replica : replicas_) emit_event(Host::Level::notice, "+slave", *replica);
    host_.save();
    check_invariants();
}

}  // namespace keel::sentinel
