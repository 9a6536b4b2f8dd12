// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/group.h"

#include <unordered_map>

#include "datatypes/encodings/relocate.h"
#include "protocol/base/string_memory.h"

namespace keel::stream {

namespace {

// The name is also the key in the group's map.
std::size_t consumer_bytes(const Consumer& consumer) {
    return allocation_size(sizeof(Consumer)) + 2 * allocation_size(consumer.name);
}

}  // namespace

Group::Group(StreamId last, std::int64_t entries_read, MemoryCounter memory)
    : last_id(last), read(entries_read), pending_(memory), consumers_(memory) {
    *memory.bytes() += allocation_size(sizeof(Group));
}

Steps Group::copy_from(const Group& other, const Consumer* omitted) {
    StepMeter meter;
    std::unordered_map<const Consumer*, Consumer*> copies;
    for (const auto& named : other.consumers_) {
        const Consumer& consumer = *named.second;
        if (&consumer == omitted) continue;
        Consumer& copy = add(consumer.name, consumer.seen_at);
        copy.active_at = consumer.active_at;
        copies.emplace(&consumer, &copy);
        if (meter.add(consumer.name.size())) co_await kEndOfStep;
    }
    for (const auto& pending : other.pending_) {
        Nack nack = pending.second;
        if (meter.add(0)) co_await kEndOfStep;
        if (!nack.is_released()) {
            if (nack.consumer == omitted) continue;
            nack.consumer = copies.at(nack.consumer);
            nack.consumer->pending.insert(nack.consumer->pending.end(), pending.first);
        }
        pending_.emplace_hint(pending_.end(), pending.first, nack);
    }
    if (other.released_) create_released();
    for (const auto& released : other.released()) {
        released_->order.insert(released_->order.end(), released);
        released_->rank.emplace(released.second, released.first);
        if (meter.add(0)) co_await kEndOfStep;
    }
}

Group::~Group() {
    std::size_t& bytes = *memory().bytes();
    bytes -= allocation_size(sizeof(Group));
    if (by_time_) bytes -= allocation_size(sizeof(ByTime));
    if (released_) bytes -= allocation_size(sizeof(Released));
    for (const auto& [name, consumer] : consumers_) bytes -= consumer_bytes(*consumer);
}

void Group::create_released() {
    released_ = std::make_unique<Released>(memory());
    *memory().bytes() += allocation_size(sizeof(Released));
}

Consumer* Group::find(Bytes name) const {
    const auto found = consumers_.find(name);
    return found == consumers_.end() ? nullptr : found->second.get();
}

Consumer& Group::add(Bytes name, UnixMs now) {
    const auto [at, is_new] = consumers_.try_emplace(std::string{name});
    if (is_new) {
        at->second = std::make_unique<Consumer>(
            Consumer{.name = std::string{name}, .seen_at = now, .pending = CountedSet<StreamId>(memory())});
        *memory().bytes() += consumer_bytes(*at->second);
    }
    return *at->second;
}

void Group::remove(Consumer& consumer) {
    for (const StreamId id : consumer.pending) {
        const auto found = pending_.find(id);
        forget_time(id, found->second);
        pending_.erase(found);
    }
    *memory().bytes() -= consumer_bytes(consumer);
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
    if (!released_) create_released();
    ReleaseOrder& order = released_->order;
    const std::uint64_t rank = order.empty() ? 0 : order.rbegin()->first + 1;
    order.emplace_hint(order.end(), rank, id);
    released_->rank.emplace(id, rank);
    return nack;
}

const Group::ReleaseOrder& Group::released() const {
    static std::size_t no_bytes = 0;
    static const ReleaseOrder kNone(MemoryCounter{&no_bytes});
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
    if (!released_->order.empty()) return;
    released_.reset();
    *memory().bytes() -= allocation_size(sizeof(Released));
}

void Group::date(StreamId id, Nack& nack, UnixMs given_at) {
    forget_time(id, nack);
    nack.given_at = given_at;
    if (by_time_) by_time_->emplace(given_at, id);
}

const Group::ByTime& Group::by_time() {
    if (!by_time_) index_by_time().finish();
    return *by_time_;
}

Steps Group::index_by_time() {
    if (by_time_) co_return;
    by_time_ = std::make_unique<ByTime>(memory());
    *memory().bytes() += allocation_size(sizeof(ByTime));
    StepMeter meter;
    for (const auto& pending : pending_) {
        if (!pending.second.is_released()) by_time_->emplace_hint(by_time_->end(), pending.second.given_at, pending.first);
        if (meter.add(0)) co_await kEndOfStep;
    }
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

bool Group::compact_pending(StreamId& from) {
    const auto next = reinsert_run(pending_, pending_.lower_bound(from));
    if (next == pending_.end()) return false;
    from = next->first;
    return true;
}

namespace {

bool compact_consumer(Consumer* consumer, StreamId& from) {
    if (consumer == nullptr) return false;
    const auto next = reinsert_run(consumer->pending, consumer->pending.lower_bound(from));
    if (next == consumer->pending.end()) return false;
    from = *next;
    return true;
}

// Sets `name` to the first name that is not below it. Returns false if there is none.
bool seek_name(const auto& by_name, std::string& name) {
    const auto found = by_name.lower_bound(name);
    if (found != by_name.end()) name = found->first;
    return found != by_name.end();
}

}  // namespace

// Appending a NUL to a name gives the lowest name after it.
Steps compact_groups(Groups& groups) {
    std::string name;
    const auto group = [&groups, &name] {
        const auto found = groups.find(name);
        return found == groups.end() ? nullptr : found->second.get();
    };
    for (; seek_name(groups, name); name += '\0') {
        for (StreamId from{}; group() != nullptr && group()->compact_pending(from);) co_await kEndOfStep;
        for (std::string consumer; group() != nullptr && seek_name(group()->consumers(), consumer); consumer += '\0') {
            for (StreamId from{}; group() != nullptr && compact_consumer(group()->find(consumer), from);)
                co_await kEndOfStep;
            co_await kEndOfStep;
        }
        co_await kEndOfStep;
    }
}

}  // namespace keel::stream
