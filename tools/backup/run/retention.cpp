// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/retention.h"

#include <limits>

#include "protocol/base/log.h"
#include "tools/backup/archive/coverage.h"
#include "tools/backup/archive/object_reader.h"
#include "tools/backup/interrupt.h"

namespace keel::backup {

namespace {

// In one timeline: the bases and logs with lower numbers.
struct Expired {
    static constexpr std::int64_t kAll = std::numeric_limits<std::int64_t>::max();
    const Timeline* timeline;
    std::int64_t before_base = kAll;
    std::int64_t before_log = kAll;
};

const Base* newest_base_until(const Timeline& timeline, UnixMs time, UnixMs local_time) {
    const Base* newest = nullptr;
    for (const Span& span : timeline.spans) {
        for (const Base& base : span.bases) {
            if (base.header.end_ms <= time && base.name.number <= local_time) newest = &base;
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

Status check_base(Catalog& catalog, const Base& base) {
    for (ObjectReader parts{catalog, base}; parts.has_next();) {
        KEEL_TRY(parts.next());
        KEEL_TRY(parts.read_payload([](Bytes) { return g_interrupted ? Status{kInterrupted} : Status{}; }));
    }
    return {};
}

Result<std::vector<Expired>> find_expired(Catalog& catalog, std::int64_t keep_ms) {
    const Coverage coverage{catalog};
    std::vector<Expired> expired;
    const UnixMs local_cutoff = wall_ms() - keep_ms;
    const auto newest = coverage.newest();
    const auto cutoff = newest ? coverage.latest_until(*newest - keep_ms) : std::nullopt;
    if (!cutoff) return expired;
    std::vector<const Base*> kept;
    for (const auto& [number, timeline] : catalog.timelines()) {
        if (number != catalog.timelines().rbegin()->first && has_ended_before(timeline, *cutoff, local_cutoff)) {
            expired.push_back({&timeline});
        } else if (const Base* const base = newest_base_until(timeline, *cutoff, local_cutoff)) {
            kept.push_back(base);
            if (timeline.base_parts.begin()->first < base->name.number ||
                timeline.logs.first() < base->header.first_log)
                expired.push_back({&timeline, base->name.number, base->header.first_log});
        }
    }
    for (const Base* const base : kept) {
        const auto replaces = [base](const Expired& old) {
            return old.before_log == Expired::kAll || old.timeline->number == base->name.timeline;
        };
        if (std::ranges::none_of(expired, replaces)) continue;
        KEEL_TRY(check_base(catalog, *base));
    }
    return expired;
}

template <typename NameOf>
Status remove_numbered(ObjectStore& store, const NumberSet& numbers, std::int64_t end, NameOf name_of) {
    for (const auto& [first, last] : numbers.runs()) {
        for (std::int64_t number = first; number <= last && number < end; ++number) {
            KEEL_TRY(store.remove(name_of(number).text()));
        }
    }
    return {};
}

// Closing objects go before their parts, and bases before logs, so that what remains at any time is restorable.
Status remove_expired(ObjectStore& store, const Expired& expired) {
    const Timeline& timeline = *expired.timeline;
    for (const auto& base : timeline.base_parts) {
        if (base.first >= expired.before_base) break;
        const auto part_name = [&](std::int64_t part) { return ObjectName::base(timeline.number, base.first, part); };
        KEEL_TRY(remove_numbered(store, base.second, Expired::kAll, part_name));
    }
    const auto log_name = [&](std::int64_t number) { return ObjectName::log(timeline.number, number); };
    return remove_numbered(store, timeline.logs, expired.before_log, log_name);
}

Status remove_timeline(const Archive& archive, const Timeline& timeline) {
    const std::string marker = expiry_marker_name(timeline.number);
    KEEL_TRY(const TempFile empty, archive.create_temp_file());
    KEEL_TRY(archive.store().create(marker, empty));
    KEEL_TRY(remove_expired(archive.store(), {&timeline}));
    KEEL_TRY(archive.store().remove(marker));
    log_notice("Retention: deleted timeline {}", timeline.number);
    return {};
}

}  // namespace

Status apply_retention(const Archive& archive, Timelines& timelines, std::int64_t keep_ms) {
    KEEL_TRY(Catalog catalog, Catalog::load(archive));
    auto found = find_expired(catalog, keep_ms);
    while (!found && found.error().is(kDefectFound)) {
        KEEL_TRY(catalog.refresh());
        found = find_expired(catalog, keep_ms);
    }
    for (const auto& [number, timeline] : catalog.timelines()) {
        timelines.note_number(number);
        if (timeline.defects.empty()) continue;
        log_warning("The archive has unusable objects: {}. Run 'keel-backup verify'", describe_defects(timeline));
        if (timeline.current_span() == nullptr) timelines.report_broken(number);
    }
    KEEL_TRY(const std::vector<Expired> all, std::move(found));
    for (const Expired& expired : all) {
        const std::int64_t number = expired.timeline->number;
        if (expired.before_log != Expired::kAll) {
            KEEL_TRY(remove_expired(archive.store(), expired));
            log_notice("Retention: deleted the objects before {}",
                       ObjectName::base(number, expired.before_base).text());
        } else if (timelines.retire(number, expired.timeline->logs.last())) {
            KEEL_TRY(remove_timeline(archive, *expired.timeline));
        }
    }
    for (const Timeline& interrupted : catalog.expired()) {
        KEEL_TRY(remove_timeline(archive, interrupted));
    }
    return {};
}

}  // namespace keel::backup
