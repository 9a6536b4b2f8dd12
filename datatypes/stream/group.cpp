// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/group.h"

namespace keel::stream {

namespace {

// Trees of this kind are three quarters full, give or take.
constexpr std::size_t tree_bytes(std::size_t items, std::size_t item) { return items * item * 4 / 3; }

}  // namespace

Group::Group(const Group& other) : last_id(other.last_id), read(other.read), pending_(other.pending_) {
    for (const auto& [name, consumer] : other.consumers_) {
        consumers_.emplace_hint(consumers_.end(), name, std::make_unique<Consumer>(*consumer));
    }
    for (auto& [id, nack] : pending_) {
        if (!nack.is_released()) nack.consumer = find(nack.consumer->name);
    }
    if (other.released_) released_ = std::make_unique<Released>(*other.released_);
}

Consumer* Group::find(Bytes name) const {
    const auto found = consumers_.find(name);
    return found == consumers_.end() ? nullptr : found->second.get();
}

Consumer& Group::add(Bytes name, UnixMs now) {
    auto consumer = std::make_unique<Consumer>(Consumer{.name = std::string{name}, .seen_at = now});
    return *consumers_.emplace(std::string{name}, std::move(consumer)).first->second;
}

void Group::remove(Consumer& consumer) {
    for (const StreamId id : consumer.pending) {
        const auto found = pending_.find(id);
        forget_time(id, found->second);
        pending_.erase(found);
    }
    consumers_.erase(consumers_.find(consumer.name));
}

Nack* Group::pending_at(StreamId id) {
    const auto found = pending_.find(id);
    return found == pending_.end() ? nullptr : &found->second;
}

Nack& Group::give(StreamId id, Consumer& consumer, UnixMs now) {
    const std::size_t before = pending_.size();
    Nack& nack = pending_.try_emplace(pending_.end(), id, Nack{})->second;
    if (pending_.size() == before) {
        detach(id, nack);
        forget_time(id, nack);
    }
    consumer.pending.insert(consumer.pending.end(), id);
    nack = {.consumer = &consumer, .given_at = now, .times = 1};
    if (by_time_) by_time_->emplace(now, id);
    return nack;
}

Nack& Group::release(StreamId id) {
    const auto [at, is_new] = pending_.try_emplace(id, Nack{.times = 0});
    Nack& nack = at->second;
    if (!is_new) {
        detach(id, nack);
        forget_time(id, nack);
    }
    nack.consumer = nullptr;
    nack.given_at = 0;
    if (!released_) released_ = std::make_unique<Released>();
    ReleaseOrder& order = released_->order;
    const std::uint64_t rank = order.empty() ? 0 : order.rbegin()->first + 1;
    order.emplace_hint(order.end(), rank, id);
    released_->rank.emplace(id, rank);
    return nack;
}

const Group::ReleaseOrder& Group::released() const {
    static const ReleaseOrder kNone;
    return released_ ? released_->order : kNone;
}

void Group::detach(StreamId id, const Nack& nack) {
    if (!nack.is_released()) [[likely]] {
        nack.consumer->pending.erase(id);
        return;
    }
    const auto found = released_->rank.find(id);
    released_->order.erase(found->second);
    released_->rank.erase(found);
    if (released_->order.empty()) released_.reset();
}

void Group::date(StreamId id, Nack& nack, UnixMs given_at) {
    forget_time(id, nack);
    nack.given_at = given_at;
    if (by_time_) by_time_->emplace(given_at, id);
}

const Group::ByTime& Group::by_time() {
    if (!by_time_) {
        by_time_ = std::make_unique<ByTime>();
        for (const auto& [id, nack] : pending_) {
            if (!nack.is_released()) by_time_->emplace(nack.given_at, id);
        }
    }
    return *by_time_;
}

void Group::hand_over(StreamId id, Nack& nack, Consumer& to) {
    if (nack.consumer == &to) return;
    detach(id, nack);
    to.pending.insert(to.pending.end(), id);
    nack.consumer = &to;
}

bool Group::acknowledge(StreamId id) {
    const auto found = pending_.find(id);
    if (found == pending_.end()) return false;
    acknowledge(found);
    return true;
}

Group::Pending::const_iterator Group::acknowledge(Pending::const_iterator at) {
    detach(at->first, at->second);
    forget_time(at->first, at->second);
    return pending_.erase(at);
}

std::size_t Group::memory(std::size_t max_consumers) const {
    std::size_t bytes = sizeof(Group) + tree_bytes(pending_.size(), sizeof(Pending::value_type));
    if (released_) bytes += sizeof(Released) + 2 * tree_bytes(released_count(), sizeof(ReleaseOrder::value_type));
    if (by_time_) bytes += sizeof(ByTime) + tree_bytes(by_time_->size(), sizeof(ByTime::value_type));
    std::size_t sampled = 0;
    std::size_t sampled_bytes = 0;
    for (const auto& [name, consumer] : consumers_) {
        sampled_bytes += tree_bytes(1, sizeof(Consumers::value_type)) + sizeof(Consumer) + 2 * name.size() +
                         tree_bytes(consumer->pending.size(), sizeof(StreamId));
        if (++sampled == max_consumers) return bytes + sampled_bytes * consumers_.size() / sampled;
    }
    return bytes + sampled_bytes;
}

}  // namespace keel::stream
