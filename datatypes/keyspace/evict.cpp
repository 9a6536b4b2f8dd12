// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/evict.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

namespace keel {

bool Evictor::is_limited_by_rows() const {
    return rows_ != nullptr && (settings_.policy == EvictionPolicy::noeviction || follows(CachedRows::Rule::needed));
}

// Requires is_limited_by_rows().
bool Evictor::rows_allow(int db, const Entry& entry) const {
    return rows_->is_row(db, entry.key()) == (settings_.policy == EvictionPolicy::noeviction);
}

bool Evictor::volatile_only() const {
    switch (settings_.policy) {
        case EvictionPolicy::noeviction:
        case EvictionPolicy::volatile_lru:
        case EvictionPolicy::volatile_lrm:
        case EvictionPolicy::volatile_reuse:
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

Room Evictor::make_room(std::int64_t budget_us, int untimed) {
    if (!over_limit()) return Room::enough;
    // The size of what is being freed is an estimate, so no write is refused before that has ended.
    if (!may_evict()) return waits_for_tier() || keyspace_.bytes_being_freed() != 0 ? Room::coming : Room::none;
    constexpr int kBetweenClockReadings = 16;
    const std::int64_t start = clock_.steady_us();
    const std::uint64_t used_before = used_();
    Room room = Room::coming;
    for (int evicted = 1;; ++evicted) {
        // Large values are freed by the background thread: no further key goes for memory that is coming back.
        if (waits_for_background()) break;
        if (!evict_one() && !evict_from_disk()) {
            if (keyspace_.bytes_being_freed() == 0) room = Room::none;
            break;
        }
        if (!over_limit()) {
            room = Room::enough;
            break;
        }
        if (evicted < untimed) continue;
        const bool long_since =
            std::exchange(walked_, false) || evicted % kBetweenClockReadings == 0 || evicted == untimed;
        if (long_since && clock_.steady_us() - start > budget_us) break;
    }
    keep_names();
    // After maxmemory was lowered, the ghosts of the old size could fill most of it.
    if (room != Room::enough) keyspace_.resize_reuse_tracker();
    freed_bytes_ += used_before - std::min(used_before, used_());
    return room;
}

bool Evictor::spares_disk() const {
    if (keyspace_.cold_store == nullptr || cold::usage.disk.keys == 0) return false;
    const cold::DiskEviction rule = keyspace_.cold_store->disk_eviction();
    return rule == cold::DiskEviction::never || (rule == cold::DiskEviction::in_proportion && disk_credit_ <= 0);
}

// When no other key is left, so that writes are not refused beside keys that the policy may evict.
bool Evictor::evict_from_disk() {
    constexpr std::int64_t kCredit = 64 * 1024;  // spreads the cost of the search for others
    if (!spares_disk()) return false;
    disk_credit_ = kCredit;
    return !spares_disk() && evict_one();
}

bool Evictor::evict_one() {
    const bool is_limited = is_limited_by_rows();
    if (settings_.policy == EvictionPolicy::volatile_ttl) {
        if (evict_next_due()) return true;
        if (!is_limited) return false;
    }
    // A search has just found no row: refused writes do not repeat it.
    if (is_limited && candidates_.empty() && clock_.steady_us() < next_search_us_) return evict_next_due();
    do {
        while (!candidates_.empty()) {
            const Candidate best = std::move(candidates_.back());
            candidates_.pop_back();
            Database& db = keyspace_.db(best.db);
            const Entry* const entry = best.entry != nullptr ? best.entry : db.peek(Key{best.name});
            if (entry == nullptr || (volatile_only() && !entry->has_deadline()) || !keyspace_.may_evict(db, *entry))
                continue;
            if (is_limited && !rows_allow(best.db, *entry)) continue;
            if (best.entry == nullptr && score(*entry) < best.score >> kChanceBits) continue;
            if (cold::is_on_disk(entry) && spares_disk()) continue;
            evict(db, entry);
            return true;
        }
    } while (find_candidates());
    // Keys with a deadline may be too few among the others to be met.
    if (volatile_only() && !is_limited) return evict_next_due();
    return (is_limited || !keyspace_.pinned.empty()) && (evict_next_due() || (search_among_pinned() && evict_one()));
}

// For the few keys that may be evicted. If there are none, the search is not repeated for each refused write.
bool Evictor::search_among_pinned() {
    constexpr std::size_t kKeysPerRound = 512;  // at least, in a find_candidates() that finds none
    constexpr std::size_t kMaxRounds = 128;
    constexpr std::int64_t kPauseUs = 100'000;
    if (clock_.steady_us() < next_search_us_) return false;
    for (std::size_t rounds = std::min(keyspace_.keys() / kKeysPerRound, kMaxRounds); rounds > 0; --rounds) {
        if (find_candidates()) return true;
    }
    // The last look has covered a small keyspace, and is cheap to repeat.
    if (keyspace_.keys() >= kKeysPerRound) next_search_us_ = clock_.steady_us() + kPauseUs;
    return false;
}

bool Evictor::evict_next_due() {
    Database* chosen = nullptr;
    const Entry* first = nullptr;
    for (int i = 0; i < keyspace_.count(); ++i) {
        const Entry* entry = keyspace_.db(i).next_due();
        if (entry == nullptr || (first != nullptr && first->deadline() <= entry->deadline())) continue;
        if (is_limited_by_rows() && !rows_allow(i, *entry)) continue;
        first = entry;
        chosen = &keyspace_.db(i);
    }
    if (first == nullptr) return false;
    if (cold::is_on_disk(first) && spares_disk()) return false;
    evict(*chosen, first);
    return true;
}

std::uint64_t Evictor::score(const Entry& entry) const {
    switch (settings_.policy) {
        case EvictionPolicy::allkeys_lfu:
        case EvictionPolicy::volatile_lfu: return 255U - keyspace_.ages.frequency(entry);
        case EvictionPolicy::allkeys_reuse:
        case EvictionPolicy::volatile_reuse: return keyspace_.ages.reuse.score(keyspace_.ages.reuse_stamp(entry));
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
    std::vector<Sample> samples = look_at_segments();
    if (!samples.empty()) keep_worst(samples);
    return !samples.empty();
}

// All keys in the next segments that the policy may evict.
std::vector<Evictor::Sample> Evictor::look_at_segments() {
    constexpr std::size_t kEnough = 64;  // keys
    constexpr int kMostInVain = 32;      // segments in which no key has a deadline
    const int databases = keyspace_.count();
    const int first_db = db_;
    const std::uint64_t first_segment = segment_;
    std::vector<Sample> samples;
    samples.reserve(3 * kEnough);
    int passed = 0;
    int in_vain = 0;
    const bool skips_disk = spares_disk();
    while (samples.size() < kEnough && in_vain < kMostInVain && passed <= databases) {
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
        const std::size_t before = samples.size();
        bool empty = true;  // as many are beside a child, when a table does not shrink
        const bool hides_keys = keyspace_.hidden_slots() != nullptr;
        const bool needs_deadline = volatile_only();
        const bool pins_keys = !keyspace_.pinned.empty();
        const bool is_limited = is_limited_by_rows();
        const bool has_exceptions = pins_keys || is_limited;
        db.table().each_of(segment_++, [&](Entry* entry) {
            if (hides_keys && db.is_hidden(entry->key())) return;
            empty = false;
            if ((needs_deadline && !entry->has_deadline()) || (skips_disk && cold::is_on_disk(entry))) return;
            if (has_exceptions && (!keyspace_.may_evict(db, *entry) || (is_limited && !rows_allow(db_, *entry))))
                return;
            samples.push_back({score(*entry) << kChanceBits | random_.next() >> (64 - kChanceBits), db_, entry});
        });
        if (!empty && samples.size() == before) ++in_vain;
    }
    return samples;
}

void Evictor::keep_worst(std::vector<Sample>& samples) {
    const std::size_t looked_at = samples.size();
    const auto better = [](const Sample& a, const Sample& b) { return a.score > b.score; };
    const auto wanted = static_cast<std::size_t>(std::ceil(static_cast<double>(looked_at) * share()));
    const auto end = samples.begin() + static_cast<std::ptrdiff_t>(std::clamp<std::size_t>(wanted, 1, looked_at));
    std::partial_sort(samples.begin(), end, samples.end(), better);
    for (auto sample = std::make_reverse_iterator(end); sample != samples.rend(); ++sample)
        candidates_.push_back({sample->score, sample->db, sample->entry, {}});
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
    if (keyspace_.cold_store != nullptr) [[unlikely]] {
        constexpr std::int64_t kMaxCredit = cold::kSegmentBytes;
        disk_credit_ += cold::is_on_disk(entry)
                            ? -static_cast<std::int64_t>(cold::View{entry->payload()}.stored_bytes())
                            : static_cast<std::int64_t>(entry->size() + estimated_bytes(entry->value()));
        disk_credit_ = std::clamp(disk_credit_, -kMaxCredit, kMaxCredit);
    }
    listener_.on_evicted(db, *entry);
    const Key key{entry->key()};
    if (Ages& ages = keyspace_.ages; ages.tracks_reuse()) ages.reuse.on_evict(key.hash, ages.reuse_stamp(*entry));
    keyspace_.remove(db, key, entry, ChangeCause::eviction, settings_.lazy_eviction);
    listener_.on_removed();
}

}  // namespace keel
