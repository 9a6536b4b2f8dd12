// SPDX-License-Identifier: BSD-3-Clause
//
// keel-backup run: keeps one Follower for each primary, and applies the retention period.
#include <sys/resource.h>

#include <list>

#include "protocol/base/number.h"
#include "protocol/base/random.h"
#include "tools/backup/commands.h"
#include "tools/backup/interrupt.h"
#include "tools/backup/run/discovery.h"
#include "tools/backup/run/follower.h"
#include "tools/backup/run/retention.h"
#include "tools/backup/run/source_identity.h"
#include "tools/backup/run/stored_policy.h"

namespace keel::backup {

namespace {

// Every spooled object is an open file.
void raise_file_limit() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    limit.rlim_cur = limit.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &limit);
}

Status probe_store(const Archive& archive) {
    const std::string name = "probe-" + secret_hex(16);
    KEEL_TRY(TempFile content, archive.create_temp_file());
    KEEL_TRY(content.append("keel-backup tests its permissions with this object\n"));
    KEEL_TRY(archive.store().create(name, content));
    KEEL_TRY(const bool has_overwritten, archive.store().create(name, content));
    if (has_overwritten)
        log_warning(
            "The storage service ignores If-None-Match: make sure that only one keel-backup writes to this archive");
    if (const Status removed = archive.store().remove(name); !removed)
        log_warning("Cannot delete objects, so --keep will have no effect: {}", single_line(removed.error().text()));
    return {};
}

Status check_last_timelines(const Catalog& catalog) {
    for (auto entry = catalog.timelines().rbegin(); entry != catalog.timelines().rend() && !entry->second.tail;
         ++entry) {
        for (const auto& [name, defect] : entry->second.defects) {
            if (defect.kind == Defect::Kind::wrong_key || defect.kind == Defect::Kind::newer_format)
                return Error{fmt::format("cannot continue the archive: {} {}", name.text(), defect.text)};
        }
    }
    return {};
}

void try_retention(const Archive& archive, RunContext& context, const std::atomic<bool>& aborted) {
    const Status applied = apply_retention(archive, context.timelines, context.options);
    if (!applied && !aborted && !g_interrupted)
        log_warning("Cannot delete expired objects: {}", single_line(applied.error().text()));
}

void retain_periodically(const Archive& archive, RunContext& context, const std::atomic<bool>& aborted) {
    const std::int64_t keep_ms = context.options.retention.keep_ms;
    do {
        try_retention(archive, context, aborted);
    } while (sleep_unless(aborted, std::clamp<std::int64_t>(keep_ms / 10, 200, 3'600'000)));
}

// Two writers of one timeline collide at its next log. With different timelines, the later writer exits, and the earlier
// one begins a timeline with a higher number, which makes its data the newest again.
Status watch_for_writers(const Archive& archive, RunContext& context, std::atomic<bool>& aborted) {
    const auto exists = [&archive](const ObjectName& name) {
        return archive.store().read_start(name.text(), 1).value_or(std::nullopt).has_value();
    };
    Timelines& timelines = context.timelines;
    while (sleep_unless(aborted, std::max<std::int64_t>(context.options.interval_ms, 500))) {
        for (const ObjectName& name : timelines.unexpected_logs()) {
            if (!exists(name) || std::ranges::count(timelines.unexpected_logs(), name) == 0) continue;
            aborted = true;
            return kArchiveInUse;
        }
        const std::int64_t next = timelines.last_number() + 1;
        if (exists(ObjectName::log(next, 1))) timelines.note_number(next);
    }
    return {};
}

Status check_spool_disk(const RunContext& context) {
    if (context.free_disk_bytes() >= context.options.spool_bytes) return {};
    std::string problem = fmt::format("{} has only {} free, less than --spool-size", context.options.spool_directory,
                                      human_bytes(context.free_disk_bytes()));
    if (!context.has_disk_space()) return Error{std::move(problem)};
    log_warning("{}", single_line(problem));
    return {};
}

// If a disk is full, retention may free it.
Status check_storage(const Archive& archive, RunContext& context, const std::atomic<bool>& aborted) {
    const auto check = [&]() -> Status {
        KEEL_TRY(probe_store(archive));
        return check_spool_disk(context);
    };
    Status checked = check();
    if (checked || context.timelines.last_number() == 0) return checked;
    log_warning("Applying retention before another attempt: {}", single_line(checked.error().text()));
    try_retention(archive, context, aborted);
    return check();
}

// At startup nothing waits for its upload, so a signal can end the store's retries at once.
std::jthread abort_on_interrupt(std::atomic<bool>& aborted) {
    return std::jthread{[&aborted](const std::stop_token& stop) {
        while (!stop.stop_requested() && sleep_unless(g_interrupted, 20)) continue;
        if (!stop.stop_requested()) aborted = true;
    }};
}

void log_settings(const Options& options, const Result<RetentionPolicy>& policy) {
    log_notice("Backing up to {}, {}, and keeping {:.3g} days", single_line(options.store.location),
               options.key_file.empty() ? "not encrypted" : "encrypted",
               static_cast<double>(options.retention.keep_ms) / 86'400'000);
    if (policy && policy->calendar_span_ms() > 0) log_notice("{}", describe_counts(*policy));
}

// A former primary's follower ends first, so that the successor can continue its timeline.
void update_followers(RunContext& context, std::list<Follower>& followers,
                      const std::vector<client::Address>& primaries) {
    const auto is_former = [&](const Follower& one) {
        return std::ranges::find(primaries, one.address()) == primaries.end();
    };
    for (Follower& follower : followers) {
        if (is_former(follower)) follower.stop();
    }
    followers.remove_if(is_former);
    for (const client::Address& primary : primaries) {
        if (std::ranges::find(followers, primary, &Follower::address) == followers.end())
            followers.emplace_back(context, primary);
    }
}

void follow_primaries(RunContext& context, Discovery& discovery, const std::atomic<bool>& aborted) {
    std::list<Follower> followers;
    RepeatedWarning warning;
    do {
        if (g_snapshot_requested.exchange(false)) context.timelines.request_bases();
        if (const auto primaries = discovery.primaries()) {
            warning.clear();
            update_followers(context, followers, *primaries);
        } else if (!g_interrupted) {
            warning.report("Cannot find the primary; retrying", primaries.error());
        }
    } while (!aborted && sleep_unless(g_interrupted, context.poll_period_ms()));
    update_followers(context, followers, {});
}

Status finish_uploads(const RunContext& context, const std::atomic<bool>& aborted) {
    const std::int64_t end_ms = steady_ms() + 30'000;
    while (context.logs.spooled_objects() > 0 && steady_ms() < end_ms && sleep_unless(aborted, 20)) continue;
    KEEL_TRY(context.logs.status());
    KEEL_TRY(context.bases.status());
    if (const std::size_t count = context.logs.spooled_objects(); count > 0)
        return Error{fmt::format("stopped with {} objects that could not be uploaded", count)};
    log_notice("Stopped, with no upload pending");
    return {};
}

}  // namespace

Status run_backup(const Options& options) {
    log_role('B');
    raise_file_limit();
    std::atomic<bool> aborted{false};
    StoreOptions store = options.store;
    store.for_writing = true;
    store.cancelled = &aborted;
    KEEL_TRY(const client::Connector connector, client::Connector::create(options.connection));
    KEEL_TRY(const client::Connector sample_connector, client::Connector::create(options.polling_connection()));
    KEEL_TRY(const auto discovery, Discovery::create(options));
    std::jthread startup = abort_on_interrupt(aborted);
    KEEL_TRY(const Archive archive, Archive::open(store, options.key_file, options.spool_directory));
    KEEL_TRY(std::optional<Catalog> catalog, Catalog::load(archive));
    KEEL_TRY(check_last_timelines(*catalog));
    const Result<std::int64_t> source_epoch = ArchivedSource{*catalog}.admit(options, *discovery, sample_connector);
    if (!source_epoch) return g_interrupted ? Status{} : source_epoch.error();
    Timelines timelines{*catalog};
    const Result<RetentionPolicy> policy = resolve_policy(*catalog, options.retention);  // retention reports an error
    catalog.reset();

    Uploader logs{archive, aborted};
    Uploader bases{archive, aborted};
    RunContext context{options, connector, sample_connector, timelines, logs, bases, *source_epoch};
    KEEL_TRY(check_storage(archive, context, aborted));
    startup = {};
    log_settings(options, policy);
    auto watch = std::async(std::launch::async, [&] { return watch_for_writers(archive, context, aborted); });
    const std::jthread retention{[&] { retain_periodically(archive, context, aborted); }};
    follow_primaries(context, *discovery, aborted);
    Status finished = finish_uploads(context, aborted);
    aborted = true;
    KEEL_TRY(watch.get());
    return finished;
}

}  // namespace keel::backup
