// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/retention_plan.h"

#include <limits>

#include "tools/backup/archive/coverage.h"
#include "tools/backup/archive/object_reader.h"
#include "tools/backup/interrupt.h"

namespace keel::backup {

namespace {

// One shard's part of a restorable time.
struct ShardState {
    const Span* span = nullptr;
    const Base* base = nullptr;
    UnixMs time = 0;
};

ShardState newest_base_until(const Timeline& timeline, UnixMs time, UnixMs local_time) {
    ShardState newest;
    for (const Span& span : timeline.spans) {
        for (const Base& base : span.bases) {
            if (base.header.end_ms <= time && base.name.number <= local_time)
                newest = {&span, &base, base.header.end_ms};
        }
    }
    return newest;
}

bool has_ended_before(const Timeline& timeline, UnixMs time, UnixMs local_time) {
    if (timeline.tail)
        return std::max(timeline.tail->end_ms, timeline.tail->write_ms) < time && timeline.tail->local_ms < local_time;
    // Only parts of a first snapshot, which are named after its time.
    return timeline.logs.last() == 0 && timeline.defects.empty() && timeline.base_parts.rbegin()->first < local_time;
}

// Those objects may be intact, and be the ones to retain.
bool has_unreadable_objects(const Timeline& timeline) {
    const auto is_unreadable = [](const Defect& defect) {
        return defect.kind == Defect::Kind::wrong_key || defect.kind == Defect::Kind::newer_format;
    };
    return std::ranges::any_of(timeline.defects, [&](const auto& entry) { return is_unreadable(entry.second); });
}

Status read_objects(ObjectReader reader) {
    while (reader.has_next()) {
        KEEL_TRY(reader.next());
        KEEL_TRY(reader.read_payload([](Bytes) { return g_interrupted ? Status{kInterrupted} : Status{}; }));
    }
    return {};
}

void add_retained(std::vector<RetainedBase>& retained, const RetainedBase& base) {
    const auto place = std::ranges::lower_bound(retained, base.base, {}, &RetainedBase::base);
    if (place == retained.end() || place->base != base.base) {
        retained.insert(place, base);
    } else {
        place->last_log = std::max(place->last_log, base.last_log);
    }
}

// One attempt. After kDefectFound, the catalog needs a refresh() and a new planner.
class RetentionPlanner {
  public:
    RetentionPlanner(Catalog& catalog, const RetentionPolicy& policy)
        : catalog_(catalog), coverage_(catalog), policy_(policy) {}

    Result<std::vector<Deletion>> plan() {
        std::vector<Deletion> needed;
        const auto newest = coverage_.newest();
        const auto cutoff = newest ? coverage_.latest_until(*newest - policy_.keep_ms) : std::nullopt;
        if (!cutoff) return needed;
        const std::vector<ShardState> oldest = expire_before(*cutoff);
        const std::vector<RetainedPoint> points = select_points(restore_points(*newest), policy_);
        for (const RetainedPoint& point : points) {
            KEEL_TRY(retain(point.time));
        }
        for (auto& [number, deletion] : deletions_) {
            KEEL_TRY(retain_unusable(deletion));
            const bool has_new_record =
                !deletion.record().retained.empty() && deletion.record() != deletion.timeline->expiry;
            if (deletion.object_count() > 0 || has_new_record) needed.push_back(deletion);
        }
        KEEL_TRY(check_replacements(needed, oldest, points));
        return needed;
    }

  private:
    // Returns the states with which the continuously restorable period will begin.
    std::vector<ShardState> expire_before(UnixMs cutoff) {
        const UnixMs local_cutoff = wall_ms() - policy_.keep_ms;
        std::vector<ShardState> oldest;
        for (const auto& [number, timeline] : catalog_.timelines()) {
            if (policy_.calendar_span_ms() > 0 && has_unreadable_objects(timeline)) continue;
            if (number != catalog_.timelines().rbegin()->first && has_ended_before(timeline, cutoff, local_cutoff)) {
                deletions_[number] = Deletion::whole(timeline);
            } else if (const ShardState state = newest_base_until(timeline, cutoff, local_cutoff);
                       state.base != nullptr) {
                oldest.push_back(state);
                deletions_[number] = {&timeline, false, {state.base->name.number, state.base->header.first_log}};
            }
        }
        return oldest;
    }

    [[nodiscard]] std::vector<ShardState> states_at(UnixMs time) const {
        std::vector<ShardState> states;
        for (const Coverage::Window* const window : coverage_.select(time)) {
            ShardState& state = states.emplace_back(ShardState{window->span, nullptr, time});
            for (const Base& base : window->span->bases) {
                if (base.header.end_ms <= time) state.base = &base;
            }
        }
        return states;
    }

    [[nodiscard]] std::vector<RestorePoint> restore_points(UnixMs newest) const {
        std::vector<RestorePoint> points;
        const auto add_point_after = [&](const Base& base) {
            const auto range = std::ranges::lower_bound(coverage_.ranges(), base.header.end_ms, {}, &TimeRange::last);
            if (range == coverage_.ranges().end()) return;
            RestorePoint point{std::max(range->first, base.header.end_ms), 0};
            for (const ShardState& state : states_at(point.time))
                point.replay_ms += point.time - state.base->header.end_ms;
            if (point.time <= newest) points.push_back(point);
        };
        for (const auto& [number, timeline] : catalog_.timelines()) {
            for (const Span& span : timeline.spans) std::ranges::for_each(span.bases, add_point_after);
        }
        return points;
    }

    // The first log that completes the state.
    Result<std::int64_t> last_needed_log(const ShardState& state) {
        std::int64_t low = state.base->header.first_log;
        std::int64_t high = state.span->last_log.number;
        // The steps double, because it is usually one of the first.
        for (std::int64_t step = 1; low < high; step = std::min(2 * step, high)) {
            const std::int64_t probe = std::min(low + step - 1, (low + high) / 2);
            KEEL_TRY(const Header* const log, catalog_.header(ObjectName::log(state.base->name.timeline, probe)));
            if (log == nullptr) return kDefectFound;
            if (log->end_ms >= state.time && log->end_offset >= state.base->header.end_offset) {
                high = probe;
            } else {
                low = probe + 1;
            }
        }
        return high;
    }

    // A timeline that has ended keeps its last log, which tells its age, and from which it could be continued.
    static void retain_base(Deletion& deletion, const RetainedBase& base) {
        if (std::exchange(deletion.is_whole, false)) {
            const Timeline& timeline = *deletion.timeline;
            const std::int64_t last_base = timeline.base_parts.empty() ? 0 : timeline.base_parts.rbegin()->first;
            deletion.expiry = {std::max(last_base, base.base) + 1, timeline.logs.last()};
        }
        add_retained(deletion.expiry.retained, base);
    }

    Status retain(UnixMs time) {
        for (const ShardState& state : states_at(time)) {
            const ObjectName& name = state.base->name;
            const auto deletion = deletions_.find(name.timeline);
            if (deletion == deletions_.end() || name.number >= deletion->second.expiry.before_base) continue;
            KEEL_TRY(const std::int64_t last_log, last_needed_log(state));
            retain_base(deletion->second, {name.number, state.base->header.first_log, last_log});
        }
        return {};
    }

    // Also if the base itself is intact, but another shard's part of its time is lost.
    Result<bool> is_unusable(const Timeline& timeline, const RetainedBase& base) {
        if (std::ranges::any_of(timeline.defects, [&base](const auto& entry) { return base.includes(entry.first); }))
            return true;
        KEEL_TRY(const Header* const closing, catalog_.header(ObjectName::base(timeline.number, base.base)));
        KEEL_TRY(const Header* const log, catalog_.header(ObjectName::log(timeline.number, base.last_log)));
        if (closing == nullptr || log == nullptr) return true;
        return coverage_.latest_until(log->end_ms).value_or(0) < closing->end_ms;
    }

    Status retain_unusable(Deletion& deletion) {
        const Timeline& timeline = *deletion.timeline;
        for (const RetainedBase& base : timeline.expiry.retained) {
            if (base.base >= deletion.expiry.before_base || base.base < wall_ms() - policy_.calendar_span_ms())
                continue;
            KEEL_TRY(const bool must_stay, is_unusable(timeline, base));
            if (must_stay) retain_base(deletion, base);
        }
        return {};
    }

    static bool loses_base_during(const Deletion& deletion, const RetainedPoint& point) {
        const auto is_lost = [&](const Base& base) {
            return point.time <= base.header.end_ms && base.header.end_ms < point.period_end &&
                   deletion.expiry.covers(base.name);
        };
        return std::ranges::any_of(deletion.timeline->spans,
                                   [&](const Span& span) { return std::ranges::any_of(span.bases, is_lost); });
    }

    Status check_replacements(const std::vector<Deletion>& deletions, const std::vector<ShardState>& oldest,
                              const std::vector<RetainedPoint>& points) {
        for (const ShardState& state : oldest) {
            const auto is_replaced = [&](const Deletion& old) {
                const bool has_ended = std::ranges::none_of(
                    oldest, [&](const ShardState& kept) { return kept.base->name.timeline == old.timeline->number; });
                return has_ended || old.timeline->number == state.base->name.timeline;
            };
            if (std::ranges::none_of(deletions, is_replaced)) continue;
            KEEL_TRY(check_state(state));
        }
        for (const RetainedPoint& point : points) {
            if (std::ranges::none_of(deletions, [&](const Deletion& old) { return loses_base_during(old, point); }))
                continue;
            for (const ShardState& state : states_at(point.time)) {
                KEEL_TRY(check_state(state));
            }
        }
        return {};
    }

    Status check_state(const ShardState& state) {
        const Base& base = *state.base;
        KEEL_TRY(const std::int64_t last_log, last_needed_log(state));
        KEEL_TRY(read_objects({catalog_, base}));
        const ObjectName first_log = ObjectName::log(base.name.timeline, base.header.first_log);
        return read_objects({catalog_, first_log, last_log, base.header.timeline_id});
    }

    Catalog& catalog_;
    const Coverage coverage_;
    const RetentionPolicy& policy_;
    std::map<std::int64_t, Deletion> deletions_;  // by timeline; some may cover no object
};

}  // namespace

Deletion Deletion::whole(const Timeline& timeline) {
    constexpr std::int64_t kAll = std::numeric_limits<std::int64_t>::max();
    return {&timeline, true, {kAll, kAll}};
}

Expiry Deletion::record() const {
    const Expiry& stored = timeline->expiry;
    Expiry merged{std::max(stored.before_base, expiry.before_base), std::max(stored.before_log, expiry.before_log),
                  expiry.retained};
    for (const RetainedBase& base : stored.retained) {
        if (base.base >= expiry.before_base) add_retained(merged.retained, base);
    }
    return merged;
}

Status Deletion::for_each_object(const std::function<Status(const ObjectName&)>& visit) const {
    const auto visit_all = [&](const NumberSet& numbers, const auto& name_of) -> Status {
        for (const auto& [first, last] : numbers.runs()) {
            for (std::int64_t number = first; number <= last; ++number) {
                if (!expiry.covers(name_of(number))) continue;
                KEEL_TRY(visit(name_of(number)));
            }
        }
        return {};
    };
    for (const auto& base : timeline->base_parts) {
        const auto part_name = [&](std::int64_t part) { return ObjectName::base(timeline->number, base.first, part); };
        KEEL_TRY(visit_all(base.second, part_name));
    }
    return visit_all(timeline->logs, [&](std::int64_t number) { return ObjectName::log(timeline->number, number); });
}

std::int64_t Deletion::object_count() const {
    std::int64_t count = 0;
    static_cast<void>(for_each_object([&count](const ObjectName&) {
        ++count;
        return Status{};
    }));
    return count;
}

Result<std::vector<Deletion>> plan_retention(Catalog& catalog, const RetentionPolicy& policy) {
    while (true) {
        auto planned = RetentionPlanner{catalog, policy}.plan();
        if (planned || !planned.error().is(kDefectFound)) return planned;
        KEEL_TRY(catalog.refresh());
    }
}

}  // namespace keel::backup
