// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/producers.h"

#include <xxhash.h>

#include <bit>

#include "protocol/base/string_memory.h"

namespace keel::stream {

Producers::Producers(const Producers& other) : added(other.added), twice(other.twice), limits_(other.limits_) {
    for (const auto& [name, producer] : other.by_name_) {
        for (const auto& [id, message] : producer.by_age) put(name, message, id);
    }
}

void Producers::limit(const Limits& limits) {
    if (limits == limits_) return;
    limits_ = limits;
    by_oldest_.clear();
    by_name_.clear();
    held_ = 0;
    text_bytes_ = 0;
}

bool Producers::is_due(StreamId id, UnixMs now) const {
    constexpr std::uint64_t kMsPerSecond = 1000;
    const auto at = static_cast<std::uint64_t>(now);
    return id.ms < at && at - id.ms > limits_.seconds * kMsPerSecond;
}

std::optional<StreamId> Producers::find(Bytes producer, Bytes message, UnixMs now) const {
    const auto by = by_name_.find(producer);
    if (by == by_name_.end()) return std::nullopt;
    const auto found = by->second.messages.find(message);
    if (found == by->second.messages.end() || is_due(found->second, now)) return std::nullopt;
    return found->second;
}

bool Producers::put(Bytes producer, Bytes message, StreamId id) {
    auto by = by_name_.find(producer);
    const bool is_new = by == by_name_.end();
    if (is_new) by = by_name_.emplace(producer, Producer{MemoryCounter{&node_bytes_}}).first;
    const auto [at, added_now] = by->second.messages.emplace(message, id);
    if (!added_now) return false;
    ByAge& by_age = by->second.by_age;
    if (!is_new) by_oldest_.erase({by_age.begin()->first, by->first});
    by_age.emplace(id, at->first);
    by_oldest_.emplace(by_age.begin()->first, by->first);
    ++held_;
    text_bytes_ += allocation_size(at->first) + (is_new ? allocation_size(by->first) : 0);
    return true;
}

void Producers::forget(ByName::iterator producer, ByAge::iterator record) {
    auto& [messages, by_age] = producer->second;
    const Bytes message = record->second;
    by_oldest_.erase({by_age.begin()->first, producer->first});
    by_age.erase(record);
    --held_;
    const auto stored = messages.find(message);
    text_bytes_ -= allocation_size(stored->first);
    messages.erase(stored);
    if (!by_age.empty()) {
        by_oldest_.emplace(by_age.begin()->first, producer->first);
        return;
    }
    text_bytes_ -= allocation_size(producer->first);
    by_name_.erase(producer);
}

void Producers::remember(Bytes producer, Bytes message, StreamId id, UnixMs now) {
    while (!by_oldest_.empty() && is_due(by_oldest_.begin()->first, now)) {
        forget_oldest(by_name_.find(by_oldest_.begin()->second));
    }
    if (!put(producer, message, id)) {
        const auto owner = by_name_.find(producer);
        forget(owner, owner->second.by_age.find({owner->second.messages.find(message)->second, message}));
        put(producer, message, id);
    }
    ++added;
    const auto by = by_name_.find(producer);
    if (by->second.messages.size() > limits_.most) forget_oldest(by);
}

Producers::Count Producers::count(UnixMs now) const {
    Count out{.producers = by_name_.size(), .messages = held_};
    for (const auto& [oldest, name] : by_oldest_) {
        if (!is_due(oldest, now)) break;
        const ByAge& by_age = by_name_.find(name)->second.by_age;
        auto at = by_age.begin();
        for (; at != by_age.end() && is_due(at->first, now); ++at) --out.messages;
        if (at == by_age.end()) --out.producers;
    }
    return out;
}

std::size_t Producers::memory() const { return allocation_size(sizeof(Producers)) + node_bytes_ + text_bytes_; }

// As Redis makes them, so that a message is known again after a change of servers: of each pair a hash of its name,
// the name's length and the value; sums and exclusive ors of them do not depend on an order.
std::string name_of_content(std::span<const Bytes> names_and_values) {
    XXH128_hash_t sum{};
    XXH128_hash_t mixed{};
    std::string pair;
    for (std::size_t i = 0; i + 1 < names_and_values.size(); i += 2) {
        char length[8];
        store_le<std::uint64_t>(length, names_and_values[i].size());
        pair.assign(names_and_values[i]).append(length, sizeof(length)).append(names_and_values[i + 1]);
        const XXH128_hash_t hash = XXH3_128bits(pair.data(), pair.size());
        sum.low64 += hash.low64;
        sum.high64 += hash.high64;
        mixed.low64 ^= hash.low64;
        mixed.high64 ^= hash.high64;
    }
    std::string out(16, '\0');
    store_le<std::uint64_t>(out.data(), sum.low64 ^ std::rotl(mixed.high64, 1));
    store_le<std::uint64_t>(out.data() + 8, sum.high64 ^ std::rotl(mixed.low64, 1));
    return out;
}

}  // namespace keel::stream
