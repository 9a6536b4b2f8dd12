// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/group.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace keel::sentinel {

Bytes kind_name(Watched::Kind kind) {
    switch (kind) {
        case Watched::Kind::primary: return "master";
        case Watched::Kind::replica: return "slave";
        case Watched::Kind::sentinel: return "sentinel";
    }
    return {};
}

std::string with_port(const repl::Address& address) {
    const bool is_v6 = address.host.find(':') != std::string::npos;
    return is_v6 ? fmt::format("[{}]:{}", address.host, address.port)
                 : fmt::format("{}:{}", address.host, address.port);
}

Group::Group(std::string name, const repl::Address& primary, const GroupSettings& settings, Common& common, Host& host,
             const Clock& clock, Random& random)
    : name_(std::move(name)),
      settings_(settings),
      common_(common),
      host_(host),
      clock_(clock),
      random_(random),
      primary_(make(Watched::Kind::primary, primary)) {}

Group::~Group() {
    each([this](const Watched& watched) { host_.forget(watched); });
}

// "slave 10.0.0.1:6380 10.0.0.1 6380 @ group 10.0.0.1 6379": the words that clients and scripts read.
void Group::tell(Host::Level level, const std::string& event, const Watched& about, const std::string& more) {
    const repl::Address at = host_.shown(about.address);
    std::string text;
    if (about.kind == Watched::Kind::primary) {
        text = fmt::format("master {} {} {}", name_, at.host, at.port);
    } else {
        const repl::Address primary = host_.shown(primary_->address);
        text = fmt::format("{} {} {} {} @ {} {} {}", kind_name(about.kind), about.id.empty() ? with_port(at) : about.id,
                           at.host, at.port, name_, primary.host, primary.port);
    }
    host_.tell(level, name_, event, more.empty() ? text : text + " " + more);
}

void Group::see_epoch(std::uint64_t epoch) {
    if (epoch <= common_.epoch) return;
    common_.epoch = epoch;
    host_.save();
    host_.tell(Host::Level::warning, name_, "+new-epoch", std::to_string(epoch));
}

const repl::Address& Group::current() const {
    if (state_ != State::moving) return primary_->address;
    const auto promoted = std::find_if(replicas_.begin(), replicas_.end(),
                                       [this](const auto& replica) { return replica->number == promoted_; });
    return promoted == replicas_.end() ? primary_->address : (*promoted)->address;
}

std::size_t Group::usable_sentinels() const {
    const auto usable = [](const auto& sentinel) { return sentinel->is_connected && !sentinel->is_down; };
    return 1 + static_cast<std::size_t>(std::count_if(sentinels_.begin(), sentinels_.end(), usable));
}

void Group::on_connected(Watched& watched) {
    watched.is_connected = true;
    watched.connected_us = clock_.steady_us();
    if (watched.kind == Watched::Kind::sentinel && failures_ > 0) failures_ = 0;  // it has a vote
    watched.pinged_us = watched.info_asked_us = watched.greeted_us = 0;
    ask(watched);
    if (watched.kind != Watched::Kind::sentinel && settings_.has_user) ask_for_rights(watched);
}

// A PING that was not answered stays so: something may take connections for a server that is gone.
void Group::on_lost(Watched& watched) { watched.is_connected = false; }

void Group::on_hello(const Hello& hello) {
    const repl::Address from = host_.known_as(hello.from);
    const repl::Address primary = host_.known_as(hello.primary);
    if (from.host.empty() || primary.host.empty()) return;
    know_sentinel(from, hello.id);
    const Watched* const sender = sentinel_with(hello.id);
    if (sender == nullptr) return;  // there are too many
    sentinel_with(hello.id)->heard_us = clock_.steady_us();
    see_epoch(hello.epoch);
    if (hello.primary_epoch == config_epoch_ && primary != current()) return end_tie(hello);
    if (hello.primary_epoch <= config_epoch_) return;
    config_epoch_ = hello.primary_epoch;
    state_ = State::none;  // what this one was about is out of date
    promoted_ = 0;
    const repl::Address old = primary_->address;
    if (primary == old) {
        host_.save();
        return;
    }
    tell(Host::Level::warning, "+config-update-from", *sender);
    const repl::Address from_shown = host_.shown(old);
    const repl::Address to_shown = host_.shown(primary);
    host_.tell(Host::Level::warning, name_, "+switch-master",
               fmt::format("{} {} {} {} {}", name_, from_shown.host, from_shown.port, to_shown.host, to_shown.port));
    switch_to(primary);
    host_.tell_clients(name_, false, old, primary);
    greet_all();
}

void Group::greet_all() {
    each([this](Watched& watched) {
        if (watched.is_connected) greet(watched);
    });
}

// Two failovers in one epoch: an operator's, which needs no votes, and another one. One of the two primaries gets an epoch of its
// own, and wins.
void Group::end_tie(const Hello& hello) {
    if (config_epoch_ == 0 || common_.id < hello.id) return;
    host_.note(fmt::format("{} has two primaries in epoch {}: {} stays", name_, config_epoch_,
                           with_port(host_.shown(current()))));
    config_epoch_ = common_.epoch + 1;
    see_epoch(config_epoch_);
}

void Group::tick(bool acts) {
    each([this](Watched& watched) {
        ask(watched);
        reconnect_if_silent(watched);
    });
    if (!acts) return;
    each([this](Watched& watched) { judge(watched); });
    judge_primary();
    if (is_worth_a_try()) begin_failover(false);
    step();
    ask_opinions(false);
    std::vector<std::uint64_t> numbers;
    numbers.reserve(replicas_.size());
    for (const auto& replica : replicas_) numbers.push_back(replica->number);
    for (const std::uint64_t number : numbers) {
        if (Watched* const replica = find(number)) look_after(*replica);
    }
}

}  // namespace keel::sentinel
