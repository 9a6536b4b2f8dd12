// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/timelines.h"

#include "protocol/base/log.h"
#include "protocol/base/random.h"
#include "tools/backup/archive/coverage.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

Timelines::Timelines(const Catalog& catalog) {
    for (const auto& [number, stored] : catalog.timelines()) {
        last_number_ = number;
        // A new log must not take the name of a lost one, to which a base refers.
        if (!stored.tail || stored.has_lost_end()) continue;
        OpenTimeline& timeline = entries_[number].timeline;
        timeline.number = number;
        timeline.last_log = entries_[number].loaded_log = stored.logs.last();
        timeline.tail = *stored.tail;
        if (!stored.base_parts.empty()) timeline.last_base_number = stored.base_parts.rbegin()->first;
        if (const Span* const span = stored.current_span()) timeline.base = span->bases.back();
        timeline.uploads->has_base = timeline.base.has_value();
        if (timeline.tail.exclusions.empty()) timeline.uploads->end_ms = timeline.tail.end_ms;
    }
    for (const Timeline& expired : catalog.expired()) last_number_ = std::max(last_number_, expired.number);
}

Timelines::Lease Timelines::lease(Entry& entry) {
    entry.is_leased = true;
    const auto release = [this, &entry](OpenTimeline*) {
        const std::scoped_lock lock{mutex_};
        entry.is_leased = false;
    };
    return {&entry.timeline, release};
}

Timelines::Lease Timelines::acquire(const Sample& sample) {
    const std::scoped_lock lock{mutex_};
    const client::Slots slots = owned_slots(sample.slots);
    Entry* same_slots = nullptr;  // keel accepts more than the two replication IDs that INFO shows
    for (auto& [number, entry] : entries_) {
        const Header& tail = entry.timeline.tail;
        if (entry.is_leased || tail.slots.is_cluster() != sample.slots.is_cluster()) continue;
        // A restore takes the highest number for the newest state.
        if (!sample.slots.is_cluster()) return number == last_number_ ? lease(entry) : nullptr;
        if (tail.replication_id == sample.replication_id || tail.replication_id == sample.previous_replication_id)
            return lease(entry);
        if (same_slots == nullptr && slots.any() && slots == owned_slots(tail.slots)) same_slots = &entry;
    }
    return same_slots != nullptr ? lease(*same_slots) : nullptr;
}

Timelines::Lease Timelines::create(Header start) {
    const std::scoped_lock lock{mutex_};
    Entry& entry = entries_[++last_number_];
    entry.timeline.number = last_number_;
    entry.timeline.tail = std::move(start);
    entry.timeline.tail.timeline_id = secret_hex(32);
    return lease(entry);
}

std::int64_t Timelines::last_number() {
    const std::scoped_lock lock{mutex_};
    return last_number_;
}

void Timelines::note_number(std::int64_t number) {
    const std::scoped_lock lock{mutex_};
    if (number <= last_number_) return;
    last_number_ = number;
    log_warning("Another writer has created timeline {} in this archive", number);
}

std::vector<ObjectName> Timelines::unexpected_logs() {
    const std::scoped_lock lock{mutex_};
    std::vector<ObjectName> names;
    for (const auto& [number, entry] : entries_) {
        if (entry.is_leased || entry.timeline.last_log != entry.loaded_log) continue;
        if (std::abs(wall_ms() - entry.timeline.tail.local_ms) < 300'000)
            names.push_back(ObjectName::log(number, entry.loaded_log + 1));
    }
    return names;
}

void Timelines::request_bases() {
    const std::scoped_lock lock{mutex_};
    for (auto& [number, entry] : entries_) entry.timeline.uploads->is_base_requested = true;
}

void Timelines::report_broken(std::int64_t number) {
    const std::scoped_lock lock{mutex_};
    if (const auto found = entries_.find(number); found != entries_.end())
        found->second.timeline.uploads->is_broken = true;
}

bool Timelines::retire(std::int64_t number, std::int64_t last_log) {
    const std::scoped_lock lock{mutex_};
    const auto found = entries_.find(number);
    if (found == entries_.end()) return true;
    if (found->second.is_leased || found->second.timeline.last_log != last_log) return false;
    entries_.erase(found);
    return true;
}

}  // namespace keel::backup
