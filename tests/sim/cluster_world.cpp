// SPDX-License-Identifier: BSD-3-Clause
//
// Time and the network.
#include "tests/sim/cluster_world.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <limits>
#include <utility>

#include "cluster/message.h"
#include "conf/settings/replication.h"
#include "protocol/base/log.h"
#include "tests/sim/cluster_atomic_member.h"

namespace keel::sim {

namespace {

// The sender's slots are claimed in the epoch of the cluster, not in the one in which it got them.
cluster::Packet with_greatest_epoch(std::string packet) {
    constexpr std::size_t kCurrentAt = 16;
    constexpr std::size_t kEpochAt = 24;
    packet.replace(kEpochAt, 8, packet, kCurrentAt, 8);
    return std::make_shared<const std::string>(std::move(packet));
}

}  // namespace

ClusterWorld::ClusterWorld(std::uint64_t seed, const ClusterPlan& plan, bool tracing)
    : seed_(seed), plan_(plan), random_(seed), has_names_(random_.below(2) == 0), tracing_(tracing) {
    settings.enabled = true;
    choose_settings();
    if (plan.node_timeout_ms != 0) settings.node_timeout_ms = plan.node_timeout_ms;
    trace(fmt::format(
        "node timeout {} ms, manual failover timeout {} ms, validity factor {}, sync delay {} ms, sync up to {} ms",
        settings.node_timeout_ms, settings.manual_failover_timeout_ms, settings.replica_validity_factor,
        timing.sync_delay_us / 1000, timing.max_sync_us / 1000));
    const auto count = static_cast<std::size_t>(plan.nodes);
    blocked_.assign(count, std::vector<char>(count));
    observed_.resize(count);
    for (Observed& one : observed_) one.trouble_us.resize(count);
    for (int i = 0; i < plan.nodes; ++i) {
        members_.push_back(plan.atomic ? std::make_unique<AtomicMember>(*this, i)
                                       : std::make_unique<ClusterMember>(*this, i));
        members_.back()->ip = new_address();
        constexpr double kMaxOff = 0.02;
        members_.back()->speed = 1 + kMaxOff * (2 * random_.unit() - 1);
    }
    form();
}

ClusterWorld::~ClusterWorld() = default;

void ClusterWorld::choose_settings() {
    if (has_defaults()) {
        const Replication defaults;
        timing.sync_delay_us = defaults.diskless_sync_delay_s * kSecondUs;
        timing.repl_timeout_us = defaults.timeout_s * kSecondUs;
        return;
    }
    settings.node_timeout_ms = 2000;
    if (one_in(4)) settings.replica_validity_factor = 0;
    settings.blacklist_ttl_s = 5;
    settings.require_full_coverage = one_in(2);
    settings.allow_replica_migration = !plan_.single_faults && one_in(2);
    if (plan_.is_replay) return;
    const auto one_of = [this](std::initializer_list<std::int32_t> values) {
        return values.begin()[random_.below(values.size())];
    };
    settings.node_timeout_ms = one_of({1000, 2000, 2000, 3000, 5000});
    settings.manual_failover_timeout_ms = one_of({3000, 5000, 10000});
    settings.blacklist_ttl_s = static_cast<std::uint64_t>(one_of({5, 10, 20}));
    if (settings.replica_validity_factor != 0) settings.replica_validity_factor = one_of({2, 10, 100});
    timing.sync_delay_us = one_of({0, 0, 1, 5}) * kSecondUs;
    timing.max_sync_us = one_of({50'000, 600'000, 4'000'000});
    timing.repl_timeout_us = one_of({10, 20, 60}) * kSecondUs;
}

void ClusterWorld::fail(const std::string& what) {
    trace(what);
    if (error_.empty()) error_ = fmt::format("seed {}, {:.3f} s: {}", seed_, static_cast<double>(now_us_) / 1e6, what);
    for (const auto& one : members_) {
        if (one->is_alive()) trace(fmt::format("{} knows:\n{}", one->number, one->node().file_text()));
    }
}

void ClusterWorld::trace(const std::string& what) const {
    if (tracing_) std::printf("%9.3f  %s\n", static_cast<double>(now_us_) / 1e6, what.c_str());
}

void ClusterWorld::run(int steps) {
    for (int i = 0; i < steps && error_.empty(); ++i) {
        is_wild_ = true;
        step();
        is_wild_ = false;
        // Most faults end within seconds, and would never outlast a long node timeout.
        if (one_in(3000)) wait(node_timeout_us() * 3 / 2);
    }
}

bool ClusterWorld::run_until(const std::function<bool()>& is_so, std::int64_t most_us) {
    const std::int64_t until_us = now_us_ + most_us;
    while (error_.empty()) {
        if (is_so()) return true;
        if (now_us_ > until_us) return false;
        constexpr int kStepsBetween = 5;
        for (int i = 0; i < kStepsBetween && error_.empty(); ++i) step();
    }
    return false;
}

void ClusterWorld::step() {
    constexpr std::int64_t kMaxUs = 20'000;
    now_us_ += 1 + up_to(kMaxUs);
    if (is_wild_) {
        disturb();
        operate();
    }
    for (const auto& one : members_) {
        constexpr std::int64_t kMaxStallUs = 400'000;
        if (plan_.is_busy && one->runs() && one_in(5)) one->pause(up_to(kMaxStallUs));
    }
    note_trouble();
    const bool ticks_first = one_in(2);  // after a pause, too
    if (!ticks_first) deliver();
    for (const auto& one : members_) one->step();
    if (ticks_first) deliver();
    constexpr int kWrites = 2;
    for (int i = 0; i < kWrites && !plan_.atomic; ++i) {
        const auto slot = static_cast<unsigned>(random_.below(kSlotCount));
        for (const auto& one : members_) static_cast<void>(one->write(slot));
    }
    check_step();
}

// ---- Addresses

std::string ClusterWorld::address_of(const cluster::Node& node) const {
    if (!node.is_by_name) return node.at.ip;
    for (const auto& one : members_) {
        if (name_of(one->number) == node.host_name) return one->ip;
    }
    return {};
}

ClusterMember* ClusterWorld::at_address(const std::string& ip) const {
    const auto found = std::find_if(members_.begin(), members_.end(), [&](const auto& one) { return one->ip == ip; });
    return found == members_.end() || !(*found)->is_alive() ? nullptr : found->get();
}

// ---- Connections

cluster::LinkId ClusterWorld::connect(int from, const std::string& ip, std::uint16_t port) {
    if (ip.empty() || port == 0) return 0;
    auto wire = std::make_unique<BusWire>();
    wire->ip = ip;
    wire->client = {.number = from, .life = member(from).life(), .link = new_link(*wire), .is_open = true, .inbox = {}};
    constexpr std::int64_t kMaxUs = 20'000;
    wire->due_us = now_us_ + up_to(kMaxUs);
    wire->position = wires_.size();
    wake_us_.push_back(wire->due_us);
    wires_.push_back(std::move(wire));
    return wires_.back()->client.link;
}

void ClusterWorld::close(int number, cluster::LinkId link) {
    if (wire_of_.at(link) == nullptr) return fail(fmt::format("{} closes a link that it does not have", number));
    BusWire& wire = *wire_of_[link];
    (wire.client.link == link ? wire.client : wire.server).is_open = false;
    has_closed_ends_ = true;
    break_wire(wire);
}

void ClusterWorld::send(int from, cluster::LinkId link, const cluster::Packet& packet) {
    ++figures_.messages;
    if (wire_of_.at(link) == nullptr) return fail(fmt::format("{} sends on a link that it does not have", from));
    BusWire& wire = *wire_of_[link];
    End& to = wire.client.link == link ? wire.server : wire.client;
    note_vote(from, *packet, to);
    constexpr std::int64_t kMaxUs = 40'000;
    const std::int64_t before = to.inbox.empty() ? 0 : to.inbox.back().arrives_us;
    to.inbox.push_back({std::max(before, now_us_ + up_to(kMaxUs)),
                        plan_.lacks(Rule::greater_epoch) ? with_greatest_epoch(*packet) : packet});
    wake_us_[wire.position] = std::min(wake_us_[wire.position], to.inbox.front().arrives_us);
}

void ClusterWorld::establish(BusWire& wire) {
    ClusterMember* const called = at_address(wire.ip);
    if (called == nullptr) {  // refused, or nothing there says so
        if (one_in(2)) break_wire(wire);
        constexpr std::int64_t kMaxUs = 10'000'000;
        wire.due_us = now_us_ + up_to(kMaxUs);
        return;
    }
    const int from = wire.client.number;
    if (!reaches(from, called->number) || !reaches(called->number, from)) return;
    if (!called->runs()) return;  // its kernel would accept, which makes no difference
    wire.is_established = true;
    wire.server = {
        .number = called->number, .life = called->life(), .link = new_link(wire), .is_open = true, .inbox = {}};
    called->node().on_accepted(wire.server.link, member(from).ip, called->ip);
    member(from).node().on_connected(wire.client.link, member(from).ip, called->ip);
}

void ClusterWorld::pass(BusWire& wire, End& to, const End& from) {
    while (!to.inbox.empty() && to.inbox.front().arrives_us <= now_us_) {
        if (!to.is_open || !holds(to) || !member(to.number).runs() || !reaches(from.number, to.number)) return;
        const cluster::Packet packet = std::move(to.inbox.front().packet);
        to.inbox.erase(to.inbox.begin());
        log_role(static_cast<char>('0' + to.number));
        if (member(to.number).node().on_packet(to.link, *packet)) continue;
        if (!to.is_open) return;  // it was closed meanwhile
        member(to.number).node().on_lost(to.link);
        to.is_open = false;
        break_wire(wire);
    }
}

void ClusterWorld::end(BusWire& wire, End& side) {
    if (!side.is_open) return;
    if (!holds(side)) {
        side.is_open = false;
        return;
    }
    const int other = &side == &wire.client ? wire.server.number : wire.client.number;
    if (!member(side.number).runs() || (other >= 0 && !reaches(other, side.number))) return;
    side.is_open = false;
    member(side.number).node().on_lost(side.link);
}

void ClusterWorld::poll_wire(BusWire& wire) {
    if (!holds(wire.client)) break_wire(wire);
    if (!wire.is_established) {
        if (now_us_ < wire.due_us) return;
        if (!wire.is_broken && member(wire.client.number).runs()) establish(wire);
        if (!wire.is_established) {
            if (wire.is_broken) end(wire, wire.client);
            return;
        }
    }
    if (!holds(wire.server)) break_wire(wire);
    pass(wire, wire.server, wire.client);
    pass(wire, wire.client, wire.server);
    if (!wire.is_broken) return;
    // What was sent before the end may still arrive.
    constexpr int kSteps = 4;
    if (one_in(kSteps)) end(wire, wire.client);
    if (one_in(kSteps)) end(wire, wire.server);
}

std::int64_t ClusterWorld::next_event_us(const BusWire& wire) {
    if (!wire.is_established && wire.client.is_open) return wire.due_us;
    if (wire.is_broken) return 0;
    const auto arrival_us = [](const End& end) {
        return end.inbox.empty() ? std::numeric_limits<std::int64_t>::max() : end.inbox.front().arrives_us;
    };
    return std::min(arrival_us(wire.client), arrival_us(wire.server));
}

void ClusterWorld::deliver() {
    const auto is_due = [now = now_us_](std::int64_t wake_us) { return wake_us <= now; };
    for (std::ptrdiff_t next = 0;;) {  // wires are added meanwhile
        next = std::find_if(wake_us_.begin() + next, wake_us_.end(), is_due) - wake_us_.begin();
        if (next == std::ssize(wake_us_)) break;
        BusWire& wire = *wires_[static_cast<std::size_t>(next++)];
        poll_wire(wire);
        wake_us_[wire.position] = next_event_us(wire);
        has_closed_ends_ = has_closed_ends_ || wire.is_closed();
    }
    if (std::exchange(has_closed_ends_, false)) remove_closed_wires();
}

void ClusterWorld::remove_closed_wires() {
    std::size_t kept = 0;
    for (std::size_t i = 0; i < wires_.size(); ++i) {
        if (wake_us_[i] == 0 && wires_[i]->is_closed()) {
            wire_of_[wires_[i]->client.link] = wire_of_[wires_[i]->server.link] = nullptr;
            continue;
        }
        if (kept != i) {
            wake_us_[kept] = wake_us_[i];
            wires_[kept] = std::move(wires_[i]);
            wires_[kept]->position = kept;
        }
        ++kept;
    }
    wires_.resize(kept);
    wake_us_.resize(kept);
}

}  // namespace keel::sim
