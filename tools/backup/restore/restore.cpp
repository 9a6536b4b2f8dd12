// SPDX-License-Identifier: BSD-3-Clause
//
// keel-backup restore. All objects are read and checked before the directory or the live server is changed.
#include <sys/stat.h>

#include "datatypes/keyspace/slot.h"
#include "persistence/posix_file_system.h"
#include "protocol/base/glob.h"
#include "tools/backup/commands.h"
#include "tools/backup/progress.h"
#include "tools/backup/requests.h"
#include "tools/backup/restore/catch_up.h"
#include "tools/backup/restore/extraction.h"
#include "tools/backup/restore/key_copier.h"
#include "tools/backup/restore/scratch_server.h"

namespace keel::backup {

namespace {

void warn_about_archive(const Catalog& catalog, const Target& target, const Plan& plan) {
    for (const std::string& note : plan.notes) fmt::print(stderr, "Note: {}\n", note);
    UnixMs end_ms = 0;
    for (const auto& [number, timeline] : catalog.timelines()) {
        if (timeline.tail) end_ms = std::max(end_ms, timeline.tail->end_ms);
        if (!timeline.defects.empty())
            fmt::print(stderr, "Warning: {}. This restore is not affected\n", describe_defects(timeline));
    }
    constexpr std::int64_t kStaleMs = 120'000;
    if (plan.is_cluster && !target.time && !target.before_flush && plan.shards.front().time < end_ms - kStaleMs)
        fmt::print(stderr, "Warning: some shards were archived until {}; --timeline restores them\n",
                   time_text(end_ms));
    if (target.before_flush && end_ms < wall_ms() - kStaleMs)
        fmt::print(stderr, "Warning: the archive ends at {}, and does not know of a later flush\n", time_text(end_ms));
}

// ---- --dir

Status extract_to_directory(const Options& options, Catalog& catalog) {
    FileSystem& files = system_files();
    const std::string& directory = options.directory;
    KEEL_TRY(const std::vector<std::string> names, files.list(directory));
    for (const std::string& name : names) {
        if (name != "lost+found") return Error{fmt::format("{} is not empty: it contains {}", directory, name)};
    }
    KEEL_TRY(const Extraction extraction, extract(catalog, options.target, directory, Extraction::Purpose::keep));
    const Plan& plan = extraction.plan;
    warn_about_archive(catalog, options.target, plan);
    for (std::size_t index = 0; index < plan.shards.size(); ++index) {
        const std::string name = plan.is_cluster ? Extraction::shard_name(index) : "appendonlydir";
        const std::string parent = plan.is_cluster ? extraction.directory.path() : extraction.shard_path(index);
        KEEL_TRY(files.rename(join_path(parent, name), join_path(directory, name)));
    }
    KEEL_TRY(files.sync_folder(directory));
    fmt::print("Restored {}\n", plan.description);
    if (!plan.is_cluster) {
        fmt::print("Start a server with: --dir {} --appendonly yes\n", directory);
        return {};
    }
    for (std::size_t index = 0; index < plan.shards.size(); ++index) {
        fmt::print("{}: slots {}\n", join_path(directory, Extraction::shard_name(index)),
                   client::short_ranges_text(owned_slots(plan.shards[index].slots)));
    }
    fmt::print("Start a node in each directory with --cluster-enabled yes --appendonly yes, and run CLUSTER MEET\n");
    return {};
}

Status restore_to_directory(const Options& options, Catalog& catalog) {
    std::error_code error;
    const bool is_new = std::filesystem::create_directories(options.directory, error);
    if (error) return io_error("cannot create the directory", options.directory, error.value());
    if (is_new) {
        KEEL_TRY(system_files().sync_folder(join_path(options.directory, "..")));
    }
    Status restored = extract_to_directory(options, catalog);
    if (!restored && is_new) ::rmdir(options.directory.c_str());
    return restored;
}

// ---- --into

Status copy_database(const Options& options, const ShardPlan& shard, client::Connection& source, KeyCopier& copier,
                     std::int64_t database, std::int64_t key_count) {
    Progress progress{fmt::format("Restoring database {}", database)};
    const client::Slots slots = owned_slots(shard.slots);
    KEEL_TRY(request(source, {"SELECT", integer_text(database)}));
    std::int64_t scanned = 0;
    std::string cursor = "0";
    do {
        KEEL_TRY(ReplyValue page, request(source, {"SCAN", cursor, "COUNT", "500"}));
        if (page.elements.size() != 2) return Error{"invalid reply to SCAN"};
        cursor = page.elements[0].text;
        std::vector<std::string> keys;
        for (ReplyValue& key : page.elements[1].elements) {
            if (shard.slots.is_cluster() && !slots[slot_of(key.text)]) continue;  // no client could see it
            if (!options.pattern || glob_match(*options.pattern, key.text)) keys.push_back(std::move(key.text));
        }
        KEEL_TRY(copier.copy_keys(database, std::move(keys)));
        KEEL_TRY(progress.update(scanned += std::ssize(page.elements[1].elements), key_count));
    } while (cursor != "0");
    return copier.finish(database);
}

Status copy_shard(const Options& options, const ShardPlan& shard, ScratchServer& source, Destination& destination,
                  CopyCounts& counts) {
    destination.disconnect();  // idle connections could time out during the loading
    KEEL_TRY(source.load());
    KEEL_TRY(request(source.connection(), {"CONFIG", "SET", "rdb-compatible-with", destination.dump_format()}));
    // Undoing a FLUSHDB must not bring back keys that have since been deleted from other databases.
    const std::int64_t only_database = options.database.value_or(shard.flush ? shard.flush->database : -1);
    KeyCopier copier{source.connection(), destination, options.replace, counts};
    KEEL_TRY(const auto databases, source.count_keys());
    for (const auto& [database, key_count] : databases) {
        if (only_database >= 0 && database != only_database) continue;
        KEEL_TRY(copy_database(options, shard, source.connection(), copier, database, key_count));
    }
    return only_database < 0 && !options.pattern ? copier.copy_libraries() : Status{};
}

Status restore_into_server(const Options& options, Catalog& catalog) {
    KEEL_TRY(const std::string program, find_server_program(options.server_program));
    KEEL_TRY(Destination destination, Destination::inspect(options.connection, *options.into));
    if (options.target.before_flush && !options.target.timeline) {
        KEEL_TRY(await_last_flush(catalog, destination));
    }
    KEEL_TRY(const Extraction extraction,
             extract(catalog, options.target, options.spool_directory, Extraction::Purpose::load));
    warn_about_archive(catalog, options.target, extraction.plan);
    fmt::print("Restoring {}\n", extraction.plan.description);
    CopyCounts counts;
    Status copied;
    for (std::size_t index = 0; copied && index < extraction.plan.shards.size(); ++index) {
        ScratchServer source{program, extraction.shard_path(index)};
        copied = copy_shard(options, extraction.plan.shards[index], source, destination, counts);
    }
    fmt::print("Keys restored: {}\n", counts.restored);
    if (counts.existing > 0) fmt::print("Existing keys kept: {} (--replace overwrites them)\n", counts.existing);
    if (!counts.libraries.empty()) fmt::print("Function libraries restored: {}\n", counts.libraries.size());
    if (copied && counts.failed > 0) copied = Error{fmt::format("the destination rejected {} keys", counts.failed)};
    if (!copied) return Error{fmt::format("the restore is incomplete: {}", copied.error().text())};
    if (counts.restored + counts.existing == 0)
        fmt::print("That state has no such keys, or their TTLs have ended since\n");
    return {};
}

}  // namespace

Status restore_archive(const Options& options, Catalog& catalog) {
    ::umask(::umask(0) | S_IWGRP | S_IRWXO);
    return options.into ? restore_into_server(options, catalog) : restore_to_directory(options, catalog);
}

}  // namespace keel::backup
