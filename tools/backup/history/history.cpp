// SPDX-License-Identifier: BSD-3-Clause
//
// keel-backup history: merges the events of a key from all timelines, and names the options that undo each.
#include <fmt/core.h>

#include <algorithm>

#include "datatypes/keyspace/slot.h"
#include "protocol/base/words.h"
#include "tools/backup/archive/coverage.h"
#include "tools/backup/archive/object_reader.h"
#include "tools/backup/commands.h"
#include "tools/backup/history/span_history.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

namespace {

bool owns_key(const SlotMap& map, Bytes key) { return !map.is_cluster() || owned_slots(map)[slot_of(key)]; }

// If --since is in a gap, only the span before it shows whether the key disappeared there.
const Span* span_before_gap(const Options& options, const Catalog& catalog) {
    const Span* found = nullptr;
    for (const auto& [number, timeline] : catalog.timelines()) {
        for (const Span& span : timeline.spans) {
            if (span.times().first >= options.since.value_or(0)) continue;
            if (!owns_key(span.last.slots, options.key.value_or(""))) continue;
            if (found == nullptr || span.last.end_ms > found->last.end_ms) found = &span;
        }
    }
    return found;
}

// In the order of timelines and spans.
Result<std::vector<SpanHistory>> read_histories(const Options& options, Catalog& catalog) {
    std::vector<SpanHistory> histories;
    const UnixMs since = options.since.value_or(0);
    const Span* const before_gap = span_before_gap(options, catalog);
    for (const auto& [number, timeline] : catalog.timelines()) {
        for (const Span& span : timeline.spans) {
            if (std::max(span.last.end_ms, span.last.write_ms) < since && &span != before_gap) continue;
            KEEL_TRY(SpanHistory history, read_span_history(options, catalog, span));
            histories.push_back(std::move(history));
        }
    }
    return histories;
}

// A key can disappear in a gap, as when its server restarts without it.
void add_loss_in_gap(const Options& options, std::span<const SpanHistory> all, SpanHistory& later) {
    const std::string key = options.key.value_or("");
    const bool is_after_gap = later.base == &later.span->bases.front();
    if (!is_after_gap || !later.is_absent_at_start || !owns_key(later.span->slots.begin()->second, key)) return;
    const UnixMs time = later.base->header.end_ms;
    if (time < options.since.value_or(0)) return;
    const SpanHistory* earlier = nullptr;
    for (const SpanHistory& other : all) {
        const Header& last = other.span->last;
        if (&other == &later || last.end_ms > time || !owns_key(last.slots, key)) continue;
        if (earlier == nullptr || last.end_ms > earlier->span->last.end_ms) earlier = &other;
    }
    if (earlier == nullptr || !earlier->may_exist_at_end) return;
    const UnixMs latest = later.events.empty() ? time : std::min(time, later.events.front().time);
    later.events.push_front(
        {latest, later.base->name.timeline, -1, "missing", "", earlier->span, earlier->span->last.end_offset});
    ++later.event_count;
}

// By time, but the events of a span keep their order even if its clock was set back.
std::vector<const KeyEvent*> merge_events(const std::vector<SpanHistory>& histories) {
    std::multimap<UnixMs, const KeyEvent*> sorted;
    for (const SpanHistory& history : histories) {
        UnixMs time = 0;
        for (const KeyEvent& event : history.events) {
            time = std::max(time, event.time);
            sorted.emplace(time, &event);
        }
    }
    std::vector<const KeyEvent*> events;
    events.reserve(sorted.size());
    for (const auto& [time, event] : sorted) events.push_back(event);
    return events;
}

std::string restore_options(const KeyEvent& event, const Coverage& coverage) {
    if (event.span == nullptr) return "-";
    if (event.is_first_in_millisecond &&
        std::ranges::count(coverage.select(event.time - 1), event.span, &Coverage::Window::span) > 0)
        return "--at " + time_text(event.time - 1);
    return fmt::format("--timeline {} --offset {}", event.span->last_log.timeline, event.offset);
}

void print_events(const Options& options, const Catalog& catalog, const std::vector<SpanHistory>& histories) {
    const std::vector<const KeyEvent*> events = merge_events(histories);
    if (events.empty()) return fmt::print("No event of key {}\n", quoted(options.key.value_or("")));
    const auto shown = std::span{events}.last(std::min(events.size(), static_cast<std::size_t>(options.max_events)));
    std::int64_t omitted = -std::ssize(shown);
    for (const SpanHistory& history : histories) omitted += history.event_count;
    if (omitted > 0) fmt::print(stderr, "Note: {} earlier events are not shown; raise --last\n", omitted);

    constexpr Bytes kRow = "{:24}  {:8}  {:2}  {:7}  {:29}  {}\n";
    const Coverage coverage{catalog};
    fmt::print(kRow, "TIME", "TIMELINE", "DB", "EVENT", "RESTORE WITH", "COMMAND");
    for (const KeyEvent* const event : shown) {
        fmt::print(kRow, time_text(event->time), std::to_string(event->timeline),
                   event->database < 0 ? "*" : std::to_string(event->database), event->kind,
                   restore_options(*event, coverage), event->command.empty() ? "(snapshot)" : event->command);
    }
}

}  // namespace

Status print_history(const Options& options, Catalog& catalog) {
    Result<std::vector<SpanHistory>> histories = read_histories(options, catalog);
    while (!histories) {
        if (!histories.error().is(kDefectFound)) return std::move(histories).error();
        KEEL_TRY(catalog.refresh());
        histories = read_histories(options, catalog);
    }
    for (SpanHistory& history : *histories) {
        if (!history.warning.empty()) fmt::print(stderr, "Warning: {}\n", history.warning);
        add_loss_in_gap(options, *histories, history);
    }
    print_events(options, catalog, *histories);
    print_coverage(catalog);
    return check_for_defects(catalog);
}

}  // namespace keel::backup
