// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_atomic_host.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "protocol/base/log.h"

namespace keel::sim {

namespace {

cluster::SyncRequest parse_sync_request(const std::vector<std::string>& arguments) {
    using Outcome = cluster::SyncRequest::Outcome;
    cluster::SyncRequest request;
    std::size_t at = 1;
    for (; arguments.at(at) != "SLOTSRANGE"; at += 2) {
        const std::string& option = arguments[at];
        const std::string& value = arguments.at(at + 1);
        if (option == "SOURCE" || option == "TARGET") request.node = value;
        if (option == "NAME") request.name = value;
        if (option == "KEEL") request.kind = value == "voters" ? cluster::PeerKind::voters : cluster::PeerKind::keel;
        if (option == "EPOCH") request.epoch = std::stoull(value);
        if (option == "OUTCOME" && value != "commit")
            request.outcome = value == "done" ? Outcome::done : Outcome::abort;
    }
    for (++at; at < arguments.size(); at += 2) {
        request.slots.set_range(static_cast<unsigned>(std::stoul(arguments[at])),
                                static_cast<unsigned>(std::stoul(arguments.at(at + 1))));
    }
    return request;
}

}  // namespace

AtomicHost::AtomicHost(ClusterWorld& world, AtomicMember& member, ListenQueues& queues)
    : world_(world),
      member_(member),
      queues_(queues),
      migrations_(*this, member.node(), member.ledger(), member.clock(), world.random()) {
    migrations_.set_loading(false);
    migrations_.poll();
}

AtomicHost::~AtomicHost() {
    member_.ledger().set_listener({});
    for (const auto& [id, channel] : channels_) channel.end.out->is_closed = true;
    for (const ChannelEnd& end : std::exchange(queues_[member_.number], {})) end.out->is_closed = true;
}

void AtomicHost::step() {
    log_role(static_cast<char>('0' + member_.number));
    for (const ChannelEnd& end : std::exchange(queues_[member_.number], {}))
        channels_.emplace(++last_id_, Channel{.end = end, .awaits_request = true});
    std::vector<ChannelId> ids;
    for (auto& [id, channel] : channels_) {
        ids.push_back(id);
        send_backlog(channel, world_.random().below(4));
    }
    for (const ChannelId id : ids) {
        while (receive(id)) {
        }
    }
    migrations_.poll();
}

// ---- Clients

bool AtomicHost::serves(unsigned slot) const {
    if (!member_.runs() || !can_write()) return false;
    if (world_.plan().lacks(Rule::slot_fence)) return member_.node().is_up() && member_.self().slots.test(slot);
    return member_.node().serves(slot);
}

void AtomicHost::write(const DataChange& change) {
    member_.append(change);
    for (auto& [id, channel] : channels_) {
        if (channel.exported.test(change.slot)) channel.backlog.push_back(change);
    }
}

// ---- Channels

cluster::ChannelId AtomicHost::dial(const cluster::Node& node) {
    auto* const peer = static_cast<AtomicMember*>(world_.at_address(node.at.ip));
    const ChannelEnd end{peer, std::make_shared<ChannelPipe>(), std::make_shared<ChannelPipe>()};
    if (peer == nullptr)
        end.in->is_closed = true;
    else
        queues_[peer->number].push_back({&member_, end.out, end.in});
    channels_.emplace(++last_id_, Channel{.end = end});
    return last_id_;
}

void AtomicHost::push(Channel& channel, ChannelPipe::Item item) {
    constexpr std::uint64_t kMaxUs = 20'000;
    item.arrives_us = world_.now_us() + static_cast<std::int64_t>(world_.random().below(kMaxUs));
    if (!channel.end.out->is_closed) channel.end.out->items.push_back(std::move(item));
}

void AtomicHost::send(ChannelId id, const std::vector<std::string>& arguments) {
    Channel& channel = channels_.at(id);
    if (arguments[0] != "ACK" && channel.end.peer != nullptr)
        world_.trace(
            fmt::format("{} -> {}: {:.8}", member_.number, channel.end.peer->number, fmt::join(arguments, " ")));
    push(channel, {.arguments = arguments});
}

void AtomicHost::close(ChannelId id) {
    channels_.at(id).end.out->is_closed = true;
    channels_.erase(id);
}

void AtomicHost::break_channels() {
    for (const auto& [id, channel] : channels_) *channel.end.in = *channel.end.out = {.items = {}, .is_closed = true};
}

bool AtomicHost::receive(ChannelId id) {
    const auto found = channels_.find(id);
    if (found == channels_.end()) return false;
    Channel& channel = found->second;
    if (channel.end.peer != nullptr && !channel.end.peer->reaches(member_)) return false;
    // A new connection needs both directions.
    if (channel.awaits_request && channel.end.peer != nullptr && !member_.reaches(*channel.end.peer)) {
        if (channel.end.in->is_closed) close(id);
        return false;
    }
    std::deque<ChannelPipe::Item>& items = channel.end.in->items;
    if (items.empty() && channel.end.in->is_closed) {
        migrations_.on_lost(id, "Connection lost");
        if (channels_.contains(id)) close(id);
        return false;
    }
    if (items.empty() || items.front().arrives_us > world_.now_us()) return false;
    if (items.front().arguments.empty() && !can_write()) return false;
    const ChannelPipe::Item item = std::move(items.front());
    items.pop_front();
    migrations_.on_activity(id);
    if (item.arguments.empty()) {
        if (!channel.imported.test(item.write.slot)) world_.fail("a write arrives outside of an import");
        write(item.write);
    } else if (!std::exchange(channel.awaits_request, false)) {
        migrations_.on_message(id, item.arguments[0]);
    } else if (const Status accepted = handle_request(id, item.arguments); !accepted) {
        reply(id, fmt::format("-{}", accepted.error().text()));
        close(id);
    }
    return true;
}

Status AtomicHost::handle_request(ChannelId id, const std::vector<std::string>& arguments) {
    const cluster::SyncRequest request = parse_sync_request(arguments);
    if (arguments[0] == "ESTABLISH") return migrations_.establish(id, request);
    if (arguments[0] == "RESOLVE") return migrations_.resolve(id, request);
    KEEL_TRY(migrations_.check_start());
    KEEL_TRY(migrations_.check_export(request.slots, request.node));
    migrations_.start_export(request.slots, request.node, request.name);
    reply(id, "OK");
    return {};
}

// ---- Data

bool AtomicHost::start_transfer(ChannelId id, const SlotSet& slots, const cluster::Node& /*target*/) {
    if (world_.random().below(4) == 0) return false;  // another snapshot is running
    Channel& channel = channels_.at(id);
    channel.exported = slots;
    for (const auto& [slot, counter] : member_.counters()) {
        if (slots.test(slot)) channel.backlog.push_back({.slot = slot, .increments = counter});
    }
    return true;
}

void AtomicHost::send_backlog(Channel& channel, std::size_t count) {
    for (; count > 0 && !channel.backlog.empty(); --count) {
        push(channel, {.write = std::move(channel.backlog.front())});
        channel.backlog.pop_front();
    }
}

void AtomicHost::end_transfer(ChannelId id) {
    Channel& channel = channels_.at(id);
    send_backlog(channel, channel.backlog.size());
    channel.exported = {};
}

Status AtomicHost::check_memory(std::uint64_t /*bytes*/) const {
    if (world_.random().below(50) == 0) return Error{"OOM The target has no free memory"};
    return {};
}

bool AtomicHost::delete_keys(const SlotSet& slots) {
    const auto found = std::ranges::find_if(member_.counters(), [&](const auto& one) { return slots.test(one.first); });
    if (found == member_.counters().end()) return true;
    world_.trace(fmt::format("{} deletes the key of slot {}", member_.number, found->first));
    write({.kind = DataChange::Kind::erase, .slot = found->first});
    return false;
}

// ---- Replication

void AtomicHost::append_record(Bytes text) {
    member_.append({.kind = DataChange::Kind::record, .record = std::string{text}});
    world_.trace(fmt::format("{} appends at offset {}: {}", member_.number, member_.offset(), text));
}

bool AtomicHost::is_replicated(std::uint64_t offset) const {
    return world_.plan().lacks(Rule::handover_acks) || member_.is_replicated(offset);
}

std::uint64_t AtomicHost::request_fsync() {
    constexpr std::uint64_t kMaxUs = 30'000;
    return static_cast<std::uint64_t>(world_.now_us()) + world_.random().below(kMaxUs);
}

bool AtomicHost::is_synced(std::uint64_t offset) const { return static_cast<std::uint64_t>(world_.now_us()) >= offset; }

}  // namespace keel::sim
