// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/sim_sentinel.h"

#include <fmt/core.h>

#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "tests/sim/group.h"
#include "tests/sim/sentinel_set.h"

namespace keel::sim {

SimSentinel::SimSentinel(Group& group, SentinelSet& set, int number, repl::Address address)
    : group_(group), set_(set), number_(number), address_(std::move(address)) {
    rewrite_file(group.address_of(0), false);
}

// The epoch of the last vote stays. No Sentinel can prevent a second vote in an epoch after it has lost that.
void SimSentinel::rewrite_file(const repl::Address& primary, bool keeps_id) {
    KEEL_CHECK(!alive());
    file_ = {keeps_id ? file_.id : group_.new_id(), 0, {primary, 0, file_.group.leader_epoch, {}, {}, {}}};
}

void SimSentinel::start() {
    log(fmt::format("starts at port {} with primary {} in epoch {}", address_.port, file_.group.primary.port,
                    file_.group.config_epoch));
    ++run_;
    config_epoch_ = file_.group.config_epoch;
    sentinel_ = std::make_unique<sentinel::Sentinel>(file_.id, *this, group_.clock(), group_.random());
    sentinel_->monitor("group", file_.group, group_.sentinel_settings);
    sentinel_->restore_epoch(file_.epoch);
}

void SimSentinel::crash() {
    if (!alive()) return;
    log("stops");
    sentinel_.reset();
    saved_us_ = 0;
    saved_count_ = save_count_;
}

void SimSentinel::step() {
    if (!alive() || paused_-- > 0) return;
    paused_ = 0;
    const std::int64_t now_us = group_.clock().steady_us();
    if (saved_us_ != 0 && now_us >= saved_us_) {
        file_ = next_file_;
        saved_us_ = 0;
        saved_count_ = save_count_;
    }
    for (auto at = links_.begin(); at != links_.end();) {
        const std::uint64_t number = at->first;
        const Link& link = at->second;
        if (!update_connection(number, at->second) && link.requests.empty() && link.replies.empty() &&
            link.hellos.empty()) {
            ++at;
            continue;
        }
        transfer(number);
        at = links_.upper_bound(number);  // a reply can add and remove links
    }
    if (now_us - ticked_us_ >= sentinel_->tick_interval_us()) {
        ticked_us_ = now_us;
        sentinel_->tick();
    }
    if (monitored().config_epoch() < std::exchange(config_epoch_, monitored().config_epoch()))
        group_.fail(fmt::format("the configuration epoch of sentinel {} decreased", number_));
}

// ---- Connections

void SimSentinel::watch(const std::string&, const sentinel::Instance& instance) {
    links_[instance.number].address = instance.address;
}

bool SimSentinel::update_connection(std::uint64_t number, Link& link) {
    const std::optional<Endpoint> listener = set_.listener_at(link.address);
    if (!link.peer) {
        link.is_broken = false;
        if (!listener || !set_.can_connect(number_, *listener)) return false;
        link.peer = listener;
        sentinel_->on_connected("group", number);
        return true;
    }
    if (!link.is_broken && (listener == link.peer || !set_.reaches(number_, *link.peer, false)) && !group_.chance(3000))
        return false;
    Link closed;
    closed.address = link.address;
    link = std::move(closed);
    sentinel_->on_lost("group", number);
    return true;
}

std::int64_t SimSentinel::arrival_us() {
    return group_.clock().steady_us() + 1 + static_cast<std::int64_t>(group_.random().below(20'000));
}

void SimSentinel::send(const sentinel::Instance& to, sentinel::RequestKind kind, std::vector<std::string> arguments) {
    Link& link = links_[to.number];
    if (link.peer && !link.is_broken) link.requests.push_back({arrival_us(), kind, std::move(arguments), {}});
}

void SimSentinel::transfer(std::uint64_t number) {
    // The link, if the first message of this queue has arrived.
    const auto ready = [this, number](std::deque<Message> Link::*queue) -> Link* {
        const auto found = links_.find(number);
        if (found == links_.end()) return nullptr;
        Link& link = found->second;
        const bool has_arrived =
            !(link.*queue).empty() && (link.*queue).front().arrives_us <= group_.clock().steady_us();
        return has_arrived && !link.is_broken && set_.reaches(number_, *link.peer, queue == &Link::requests) ? &link
                                                                                                             : nullptr;
    };
    const auto take = [](std::deque<Message>& queue) {
        Message first = std::move(queue.front());
        queue.pop_front();
        return first;
    };
    while (Link* const link = ready(&Link::requests)) {
        auto answer = set_.execute(*this, *link->peer, link->requests.front().request, link->in_transaction);
        if (!answer) break;
        link->replies.push_back({arrival_us(), take(link->requests).kind, {}, std::move(*answer)});
    }
    while (Link* const link = ready(&Link::hellos)) sentinel_->on_hello(take(link->hellos).answer.text);
    while (Link* const link = ready(&Link::replies)) {
        const Message reply = take(link->replies);
        sentinel_->on_answer("group", number, reply.kind, reply.answer);
    }
}

void SimSentinel::deliver_hello(const Endpoint& server, const std::string& text) {
    for (auto& [number, link] : links_) {
        if (link.peer == server)
            link.hellos.push_back({arrival_us(), sentinel::RequestKind::hello, {}, {false, text, 0, {}}});
    }
}

void SimSentinel::disconnect(const Endpoint& server) {
    for (auto& [number, link] : links_) link.is_broken = link.is_broken || link.peer == server;
}

std::optional<sentinel::Answer> SimSentinel::execute(const std::vector<std::string>& request) {
    if (paused_ > 0) return std::nullopt;
    sentinel::Answer answer;
    if (request[0] == "PING") answer.text = "PONG";
    if (request[0] == "PUBLISH") sentinel_->on_hello(request[2]);
    if (request[0] != "SENTINEL") return answer;
    const repl::Address primary{request[2], static_cast<std::int32_t>(*parse_integer(request[3]))};
    const auto epoch = static_cast<std::uint64_t>(*parse_integer(request[4]));
    const auto result = sentinel_->handle_is_primary_down(primary, epoch, request[5]);
    if (request[5] != "*" && saved_count_ != save_count_) return std::nullopt;
    answer.all.resize(3);
    answer.all[0].number = result.is_down ? 1 : 0;
    answer.all[1].text = result.vote.leader.empty() ? "*" : result.vote.leader;
    answer.all[2].number = static_cast<std::int64_t>(result.vote.epoch);
    return answer;
}

// ---- Events and the file

void SimSentinel::log(const std::string& text) { group_.trace(fmt::format("sentinel {}: {}", number_, text)); }

void SimSentinel::emit_event(Level, const std::string&, const std::string& event, const std::string& text) {
    log(event + " " + text);
    // SENTINEL FAILOVER needs no votes, so its epoch may have another leader.
    if (event == "+elected-leader" && !monitored().is_forced()) set_.check_leader(number_, monitored().leader_epoch());
    if (event == "+try-failover") group_.note_failover();
}

std::uint64_t SimSentinel::save() {
    next_file_ = {sentinel_->id(), sentinel_->epoch(), monitored().saved()};
    if (saved_us_ == 0) saved_us_ = arrival_us();
    return ++save_count_;
}

}  // namespace keel::sim
