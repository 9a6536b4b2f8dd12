// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/evict.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

namespace keel {

bool Evictor::volatile_only() const {
    switch (settings_.policy) {
        case EvictionPolicy::volatile_lru:
        case EvictionPolicy::volatile_lrm:
        case EvictionPolicy::volatile_lfu:
        case EvictionPolicy::volatile_random:
        case EvictionPolicy::volatile_ttl: return true;
        default: return false;
    }
}

std::int64_t Evictor::slice_us() const {
    const int tenacity = settings_.eviction_tenacity;
    if (tenacity <= 10) return 50LL * tenacity;
    if (tenacity >= 100) return std::numeric_limits<std::int64_t>::max();
    double us = 500;
    for (int i = 10; i < tenacity; ++i) us *= 1.15;
    return static_cast<std::int64_t>(us);
}

Room Evictor::make_room(std::int64_t budget_us) {
    if (!over_limit()) return Room::enough;
    if (!may_evict()) return Room::none;
    constexpr int kBetweenClockReadings = 16;
    const std::int64_t start = clock_.steady_us();
    const std::uint64_t used_before = used_();
    Room room = Room::coming;
    for (int evicted = 1;; ++evicted) {
        // Large values are freed by the background thread: no further key goes for memory that is coming back.
        if (waits_for_background()) break;
        if (!evict_one()) {
            if (keyspace_.bytes_being_freed() == 0) room = Room::none;
            break;
        }
        if (!over_limit()) {
            room = Room::enough;
            break;
        }
        const bool long_since = std::exchange(walked_, false) || evicted % kBetweenClockReadings == 0;
        if (long_since && clock_.steady_us() - start > budget_us) break;
    }
    keep_names();
    freed_bytes_ += used_before - std::min(used_before, used_());
    return room;
}

bool Evictor::evict_one() {
    if (settings_.policy == EvictionPolicy::volatile_ttl) return evict_next_due();
    do {
        while (!candidates_.empty()) {
            const Candidate best = std::move(candidates_.back());
            candidates_.pop_back();
            Database& db = keyspace_.db(best.db);
            const Entry* const entry = best.entry != nullptr ? best.entry : db.peek(Key{best.name});
            if (entry == nullptr || (volatile_only() && !entry->has_deadline()) || db.is_hidden(entry->key())) continue;
            if (best.entry == nullptr && score(*entry) < best.score >> kChanceBits) continue;
            evict(db, entry);
            return true;
        }
    } while (find_candidates());
    // Keys with a deadline may be too few among the others to be met.
    return volatile_only() && evict_next_due();
}

bool Evictor::evict_next_due() {
    Database* chosen = nullptr;
    const Entry* first = nullptr;
    for (int i = 0; i < keyspace_.count(); ++i) {
        const Entry* entry = keyspace_.db(i).next_due();
        if (entry == nullptr || (first != nullptr && first->deadline() <= entry->deadline())) continue;
        first = entry;
        chosen = &keyspace_.db(i);
    }
    if (first == nullptr) return false;
    evict(*chosen, first);
    return true;
}

std::uint64_t Evictor::score(const Entry& entry) const {
    switch (settings_.policy) {
        case EvictionPolicy::allkeys_lfu:
        case EvictionPolicy::volatile_lfu: return 255U - keyspace_.ages.frequency(entry);
        case EvictionPolicy::allkeys_random:
        case EvictionPolicy::volatile_random: return 0;
        default: return keyspace_.ages.idle_seconds(entry);
    }
}

// ---- The walk ----

// Of the keys that are looked at, how many go.
double Evictor::share() const {
    constexpr double kSpare = 1.1;  // values differ in size: rather a few candidates too many
    const double used = static_cast<double>(used_());
    const double excess = (used - static_cast<double>(settings_.max_bytes)) / used;
    return std::clamp(excess * kSpare, 1.0 / (4.0 * settings_.samples), 1.0);
}

bool Evictor::find_candidates() {
    walked_ = true;
    const std::size_t looked_at = look_at_segments();
    if (looked_at != 0) keep_worst(looked_at);
    return looked_at != 0;
}

// Makes candidates of all keys in the next segments that the policy may evict; returns how many.
std::size_t Evictor::look_at_segments() {
    constexpr std::size_t kEnough = 64;  // keys
    constexpr int kMostInVain = 32;      // segments in which no key has a deadline
    const int databases = keyspace_.count();
    const int first_db = db_;
    const std::uint64_t first_segment = segment_;
    int passed = 0;
    int in_vain = 0;
    while (candidates_.size() < kEnough && in_vain < kMostInVain && passed <= databases) {
        const Database& db = keyspace_.db(db_);
        segment_ = db.table().segment_from(segment_);
        // Once around: a candidate that stands here twice would be freed twice.
        if (passed == databases && db_ == first_db && segment_ >= first_segment) break;
        if (segment_ == KeyTable::kNoSegment || db.size() == 0 || (volatile_only() && db.deadline_count() == 0)) {
            db_ = (db_ + 1) % databases;
            segment_ = 0;
            ++passed;
            continue;
        }
        const std::size_t before = candidates_.size();
        bool empty = true;  // as many are beside a child, when a table does not shrink
        db.table().each_of(segment_++, [&](Entry* entry) {
            if (db.is_hidden(entry->key())) return;
            empty = false;
            if (volatile_only() && !entry->has_deadline()) return;
            candidates_.push_back(
                {score(*entry) << kChanceBits | random_.next() >> (64 - kChanceBits), db_, entry, {}});
        });
        if (!empty && candidates_.size() == before) ++in_vain;
    }
    return candidates_.size();
}

void Evictor::keep_worst(std::size_t looked_at) {
    const auto better = [](const Candidate& a, const Candidate& b) { return a.score > b.score; };
    const auto wanted = static_cast<std::size_t>(std::ceil(static_cast<double>(looked_at) * share()));
    const auto end = candidates_.begin() + static_cast<std::ptrdiff_t>(std::clamp<std::size_t>(wanted, 1, looked_at));
    std::partial_sort(candidates_.begin(), end, candidates_.end(), better);
    candidates_.erase(end, candidates_.end());
    std::reverse(candidates_.begin(), candidates_.end());
}

// Pointers are good for one call only.
void Evictor::keep_names() {
    for (Candidate& candidate : candidates_) {
        if (candidate.entry == nullptr) continue;
        candidate.name = candidate.entry->key();
        candidate.entry = nullptr;
    }
}

void Evictor::evict(Database& db, const Entry* entry) {
    ++keyspace_.counters.evicted;
    listener_.on_evicted(db, *entry);
    db.erase(entry, settings_.lazy_eviction);
    listener_.on_removed();
}

}  // namespace keel
