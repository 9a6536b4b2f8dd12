// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/archive/coverage.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "protocol/base/words.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

namespace {

constexpr Bytes kExclusionTexts[] = {
    "the server did not record the times of its writes while the backup was disconnected or behind (--offset works)",
    "the primary's clock went backwards, or two primaries overlapped (--offset works)",
    "slots were migrating (--timeline restores single shards)",
};

}  // namespace

client::Slots owned_slots(const SlotMap& map) {
    client::Slots slots;
    KEEL_CHECK(client::parse_ranges(map.owned, slots).has_value());  // Header::parse() has checked it
    return slots;
}

std::string describe_defects(const Timeline& timeline) {
    constexpr std::size_t kMaxNamed = 3;
    std::vector<std::string> texts;
    for (const auto& [name, defect] : timeline.defects) {
        texts.push_back(name.text() + " " + defect.text);
        if (texts.size() == kMaxNamed || defect.kind == Defect::Kind::wrong_key) break;
    }
    if (texts.size() < timeline.defects.size()) texts.emplace_back("and more objects are unusable");
    if (!texts.empty()) return joined(texts, ", ");
    if (!timeline.expiry.retained.empty() && !timeline.spans.empty())
        return fmt::format("retention has kept only single snapshots of timeline {} from that period", timeline.number);
    for (const auto& [number, parts] : timeline.base_parts) {
        if (!parts.contains(0))
            return ObjectName::base(timeline.number, number).text() + " is missing, or the snapshot is not complete";
    }
    return fmt::format("timeline {} has no snapshot from before that point", timeline.number);
}

Coverage::Coverage(const Catalog& catalog, std::optional<std::int64_t> only_timeline)
    : is_whole_archive_(!only_timeline) {
    for (auto entry = catalog.timelines().rbegin(); entry != catalog.timelines().rend(); ++entry) {
        if (only_timeline && *only_timeline != entry->first) continue;
        timelines_.push_back(&entry->second);
        for (const Span& span : entry->second.spans) add_windows(span);
    }
    compute_ranges();
}

void Coverage::add_windows(const Span& span) {
    const TimeRange all = span.times();
    std::vector<TimeRange> excluded{{all.last + 1, all.last + 1}};
    for (const Exclusion& exclusion : span.exclusions) {
        if (applies(exclusion)) excluded.push_back(exclusion.times);
    }
    std::ranges::sort(excluded, {}, &TimeRange::first);
    UnixMs from = all.first;
    for (const TimeRange& gap : excluded) {
        if (from < gap.first && from <= all.last) {
            auto entry = span.slots.upper_bound(from);
            if (entry != span.slots.begin()) --entry;
            const SlotMap map = is_whole_archive_ ? entry->second : SlotMap{};
            windows_.push_back(
                {&span, {from, gap.first - 1}, map, map.is_cluster() ? owned_slots(map) : ~client::Slots{}});
        }
        from = std::max(from, gap.last + 1);
    }
}

void Coverage::compute_ranges() {
    std::set<UnixMs> edges;
    for (const Window& window : windows_) edges.insert({window.times.first, window.times.last + 1});
    bool is_open = false;
    for (const UnixMs edge : edges) {
        if (is_open) ranges_.back().last = edge - 1;
        const bool was_open = std::exchange(is_open, !select(edge).empty());
        if (is_open && !was_open) ranges_.push_back({edge, edge});
    }
}

std::vector<const Coverage::Window*> Coverage::select(UnixMs time) const {
    std::vector<const Window*> selected;
    client::Slots covered;
    std::int64_t assigned = 0;
    for (const Window& window : windows_) {
        if (!window.times.contains(time)) continue;
        if (window.slots.none()) continue;
        if ((window.slots & covered).any()) return {};
        covered |= window.slots;
        assigned = std::max(assigned, window.slot_map.assigned);
        selected.push_back(&window);
    }
    if (static_cast<std::int64_t>(covered.count()) < assigned) return {};
    return selected;
}

std::optional<UnixMs> Coverage::latest_until(UnixMs time) const {
    const auto later = std::ranges::upper_bound(ranges_, time, {}, &TimeRange::first);
    if (later == ranges_.begin()) return std::nullopt;
    return std::min(time, std::prev(later)->last);
}

std::optional<std::string> Coverage::explain_timeline(const Timeline& timeline, UnixMs time) const {
    for (const Span& span : timeline.spans) {
        if (!span.times().contains(time)) continue;
        for (const Exclusion& exclusion : span.exclusions) {
            if (applies(exclusion) && exclusion.times.contains(time))
                return std::string{kExclusionTexts[static_cast<int>(exclusion.reason)]};
        }
        return std::nullopt;
    }
    const bool has_begun = timeline.has_lost_start() || (timeline.head && timeline.head->begin_ms < time);
    const bool has_ended = timeline.tail && timeline.tail->end_ms < time && !timeline.has_lost_end();
    return has_begun && !has_ended && !is_superseded(timeline, time) ? std::optional{describe_defects(timeline)}
                                                                     : std::nullopt;
}

// Whether a later timeline has taken over its data by this time. Its own end is unknown if the last log is unusable.
bool Coverage::is_superseded(const Timeline& timeline, UnixMs time) const {
    const client::Slots slots = timeline.head ? owned_slots(timeline.head->slots) : client::Slots{};
    return std::ranges::any_of(windows_, [&](const Window& window) {
        return window.span->last_log.timeline > timeline.number && window.times.first <= time &&
               (!window.slot_map.is_cluster() || (window.slots & slots).any());
    });
}

std::optional<UnixMs> Coverage::newest() const {
    constexpr std::int64_t kMaxSkewMs = 60'000;
    const Header* last = nullptr;
    for (const Window& window : windows_) {
        if (last == nullptr || window.span->last.local_ms > last->local_ms) last = &window.span->last;
    }
    return last == nullptr ? std::nullopt : latest_until(last->end_ms + kMaxSkewMs);
}

std::optional<std::string> Coverage::find_overlap(UnixMs time) const {
    std::vector<const Window*> seen;
    for (const Window& window : windows_) {
        if (!window.times.contains(time)) continue;
        for (const Window* const other : seen) {
            if ((window.slots & other->slots).any())
                return fmt::format("timelines {} and {} overlap (--timeline selects one)",
                                   window.span->last_log.timeline, other->span->last_log.timeline);
        }
        seen.push_back(&window);
    }
    return std::nullopt;
}

std::optional<std::string> Coverage::obstacle(UnixMs time) const {
    if (auto overlap = find_overlap(time)) return overlap;
    for (const Timeline* const timeline : timelines_) {
        if (auto reason = explain_timeline(*timeline, time)) return reason;
    }
    return std::nullopt;
}

std::string Coverage::explain(UnixMs time) const {
    if (auto reason = obstacle(time)) return *std::move(reason);
    if (ranges_.empty()) {
        const auto unusable = std::ranges::find_if(timelines_, [](const Timeline* one) { return one->spans.empty(); });
        if (unusable != timelines_.end()) return describe_defects(**unusable);
    }
    if (std::ranges::any_of(windows_, [time](const Window& window) { return window.times.contains(time); }))
        return "the archive does not cover every shard at that time";
    if (ranges_.empty() || time > ranges_.back().last) return "the archive ends before that time";
    return time < ranges_.front().first ? "the archive begins after that time" : "the archive has a gap at that time";
}

std::string Coverage::nearest_text(UnixMs time) const {
    std::vector<std::string> times;
    if (const auto earlier = latest_until(time)) times.push_back(time_text(*earlier));
    const auto later = std::ranges::upper_bound(ranges_, time, {}, &TimeRange::first);
    if (later != ranges_.end()) times.push_back(time_text(later->first));
    return "nearest restorable times: " + (times.empty() ? "none" : joined(times, ", "));
}

}  // namespace keel::backup
