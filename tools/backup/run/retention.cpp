// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/retention.h"

#include "protocol/base/log.h"
#include "protocol/base/single_line.h"
#include "tools/backup/archive/coverage.h"
#include "tools/backup/commands.h"
#include "tools/backup/interrupt.h"
#include "tools/backup/run/retention_plan.h"
#include "tools/backup/run/stored_policy.h"

namespace keel::backup {

namespace {

constexpr ErrorText kOvertaken{"another keel-backup keeps deleting objects"};

Status remove_objects(ObjectStore& store, const Deletion& deletion) {
    return deletion.for_each_object(
        [&store](const ObjectName& name) { return g_interrupted ? Status{kInterrupted} : store.remove(name.text()); });
}

Status remove_records(ObjectStore& store, const Timeline& timeline) {
    for (const std::int64_t number : timeline.records) {
        KEEL_TRY(store.remove(retention_record_name(timeline.number, number)));
    }
    return {};
}

// The marker only keeps the rest of the timeline from looking corrupt, so a full disk need not prevent the deletion.
Status remove_timeline(const Archive& archive, const Timeline& timeline, bool is_marked) {
    const std::string marker = expiry_marker_name(timeline.number);
    if (!is_marked) {
        Header header;
        header.timeline_id = timeline.tail.value_or(Header{}).timeline_id;
        if (timeline.has_unverified_marker) {
            KEEL_TRY(archive.store().remove(marker));
        }
        if (const auto written = archive.write_record(marker, header); !written)
            log_warning("Deleting timeline {} without its marker: {}", timeline.number,
                        single_line(written.error().text()));
    }
    KEEL_TRY(remove_objects(archive.store(), Deletion::whole(timeline)));
    KEEL_TRY(remove_records(archive.store(), timeline));
    return archive.store().remove(marker);
}

// The new record comes first, so that no reader takes the holes for losses. On a full disk, it follows the deletion.
Status thin_timeline(const Archive& archive, const Deletion& deletion) {
    const Timeline& timeline = *deletion.timeline;
    const Expiry expiry = deletion.record();
    if (timeline.records.empty() && expiry.retained.empty()) return remove_objects(archive.store(), deletion);
    const std::string name =
        retention_record_name(timeline.number, timeline.records.empty() ? 1 : *timeline.records.rbegin() + 1);
    Header header;
    header.timeline_id = timeline.tail.value_or(timeline.head.value_or(Header{})).timeline_id;
    header.last_base = expiry.before_base;
    header.first_log = expiry.before_log;
    header.retained = expiry.retained;
    const Result<bool> written = archive.write_record(name, header);
    if (written && !*written) return kOvertaken;
    KEEL_TRY(remove_objects(archive.store(), deletion));
    if (!written) {
        KEEL_TRY(archive.write_record(name, header));
    }
    KEEL_TRY(remove_records(archive.store(), timeline));
    return expiry.retained.empty() ? archive.store().remove(name) : Status{};
}

Status execute_deletion(const Archive& archive, const Deletion& deletion) {
    return deletion.is_whole ? remove_timeline(archive, *deletion.timeline, false) : thin_timeline(archive, deletion);
}

std::string describe_deletion(const Deletion& deletion) {
    const std::int64_t number = deletion.timeline->number;
    const Expiry& expiry = deletion.expiry;
    if (deletion.is_whole) return fmt::format("timeline {}", number);
    const std::string objects = deletion.timeline->base_parts.contains(expiry.before_base)
                                    ? "before " + ObjectName::base(number, expiry.before_base).text()
                                    : fmt::format("of timeline {}", number);
    return fmt::format(
        "the objects {}{}", objects,
        expiry.retained.empty() ? "" : fmt::format(", except for {} retained snapshots", expiry.retained.size()));
}

void print_snapshots(const Deletion& deletion) {
    for (const Span& span : deletion.timeline->spans) {
        for (const Base& base : span.bases) {
            fmt::print("  {} snapshot at {}\n", deletion.expiry.covers(base.name) ? "delete" : "keep",
                       time_text(base.header.end_ms));
        }
    }
}

using RetentionStep = std::function<Status(const Catalog& catalog, const RetentionPolicy& policy,
                                           const Result<std::vector<Deletion>>& planned)>;

// `suspects` has the objects that earlier attempts have missed. One that is missed again is lost.
Status attempt_retention(const Archive& archive, const Options& options, std::set<ObjectName>& suspects,
                         const RetentionStep& execute) {
    KEEL_TRY(Catalog catalog, Catalog::load(archive));
    if (options.action == Action::prune && catalog.timelines().empty())
        return Error{fmt::format("{} contains no backup", options.store.location)};
    KEEL_TRY(const RetentionPolicy policy, resolve_policy(catalog, options.retention));
    const auto store_counts = [&] { return options.dry_run ? Status{} : store_policy(catalog, policy); };
    const bool is_stored = store_counts().has_value();
    suspects.merge(catalog.missing_objects());
    const std::size_t known = suspects.size();
    const auto planned = plan_retention(catalog, policy);
    suspects.merge(catalog.missing_objects());
    if (suspects.size() > known) return kOvertaken;
    Status executed = execute(catalog, policy, planned);
    Status stored = is_stored ? Status{} : store_counts();  // the disk may have been full
    return executed ? stored : executed;
}

Status retain_with(const Archive& archive, const Options& options, const RetentionStep& execute) {
    constexpr int kMaxAttempts = 10;
    const Archive frugal = archive.with_memory_fallback();
    std::set<ObjectName> suspects;
    for (int attempt = 1;; ++attempt) {
        Status done = attempt_retention(frugal, options, suspects, execute);
        if (done || !done.error().is(kOvertaken) || attempt == kMaxAttempts) return done;
    }
}

Status delete_and_log(const Catalog& catalog, Timelines& timelines, const Result<std::vector<Deletion>>& planned) {
    for (const auto& [number, timeline] : catalog.timelines()) {
        timelines.note_number(number);
        if (timeline.has_unverified_marker)
            log_warning("{} is not authenticated, and is ignored", expiry_marker_name(number));
        if (timeline.defects.empty()) continue;
        log_warning("The archive has unusable objects: {}. Run 'keel-backup verify'", describe_defects(timeline));
        if (timeline.current_span() == nullptr) timelines.report_broken(number);
    }
    if (!planned) return planned.error();
    for (const Timeline& interrupted : catalog.expired()) {
        KEEL_TRY(remove_timeline(catalog.archive(), interrupted, true));
        log_notice("Retention: deleted timeline {}", interrupted.number);
    }
    for (const Deletion& deletion : *planned) {
        if (deletion.is_whole && !timelines.retire(deletion.timeline->number, deletion.timeline->logs.last())) continue;
        KEEL_TRY(execute_deletion(catalog.archive(), deletion));
        if (deletion.object_count() > 0) log_notice("Retention: deleted {}", describe_deletion(deletion));
    }
    return {};
}

Status delete_and_print(const Catalog& catalog, const std::vector<Deletion>& deletions, bool is_dry_run) {
    std::int64_t objects = 0;
    const auto announce = [&](const Deletion& deletion) {
        if (deletion.object_count() == 0) return;
        objects += deletion.object_count();
        fmt::print("{} {}\n", is_dry_run ? "Would delete" : "Deleting", describe_deletion(deletion));
        print_snapshots(deletion);
    };
    for (const Timeline& interrupted : catalog.expired()) {
        announce(Deletion::whole(interrupted));
        KEEL_TRY(is_dry_run ? Status{} : remove_timeline(catalog.archive(), interrupted, true));
    }
    for (const Deletion& deletion : deletions) {
        announce(deletion);
        KEEL_TRY(is_dry_run ? Status{} : execute_deletion(catalog.archive(), deletion));
    }
    fmt::print("Objects {}: {}\n", is_dry_run ? "to delete" : "deleted", objects);
    const Status intact = check_for_defects(catalog);
    if (intact) return {};
    return Error{fmt::format("the archive has unusable objects: {}. Run 'keel-backup verify'", intact.error().text())};
}

}  // namespace

Status apply_retention(const Archive& archive, Timelines& timelines, const Options& options) {
    const auto execute = [&timelines](const Catalog& catalog, const RetentionPolicy& /*policy*/, const auto& planned) {
        return delete_and_log(catalog, timelines, planned);
    };
    return retain_with(archive, options, execute);
}

Status prune_archive(const Options& options, const Archive& archive) {
    const auto execute = [&options](const Catalog& catalog, const RetentionPolicy& policy,
                                    const auto& planned) -> Status {
        if (!planned) return planned.error();
        if (policy.calendar_span_ms() > 0) fmt::print(stderr, "{}\n", describe_counts(policy));
        return delete_and_print(catalog, *planned, options.dry_run);
    };
    return retain_with(archive, options, execute);
}

}  // namespace keel::backup
