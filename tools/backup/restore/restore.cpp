// SPDX-License-Identifier: BSD-3-Clause
//
// keel-backup restore, and its form --dir.
#include "tools/backup/restore/restore.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "persistence/posix_file_system.h"
#include "tools/backup/commands.h"
#include "tools/backup/restore/extraction.h"
#include "tools/backup/restore/foreign_keys.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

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

void announce_dry_run(const Plan& plan) { fmt::print("Dry run, which changes nothing, for {}\n", plan.description); }

namespace {

Status check_empty_directory(const std::string& directory) {
    KEEL_TRY(const std::vector<std::string> names, system_files().list(directory));
    for (const std::string& name : names) {
        if (name != "lost+found") return Error{fmt::format("{} is not empty: it contains {}", directory, name)};
    }
    return {};
}

Status rehearse_directory(const Options& options, Catalog& catalog) {
    KEEL_TRY(const bool exists, system_files().exists(options.directory));
    KEEL_TRY(exists ? check_empty_directory(options.directory) : Status{});
    KEEL_TRY(const Extraction extraction,
             extract(catalog, options.target, options.spool_directory, Extraction::Purpose::read));
    warn_about_archive(catalog, options.target, extraction.plan);
    KEEL_TRY(delete_foreign_keys(options, extraction));
    std::uint64_t bytes = 0;
    for (std::size_t index = 0; index < extraction.plan.shards.size(); ++index) {
        const AofPaths aof = extraction.aof_paths(index);
        KEEL_TRY(const std::uint64_t snapshot_bytes, system_files().size(aof.snapshot));
        KEEL_TRY(const std::uint64_t command_bytes, system_files().size(aof.commands));
        bytes += snapshot_bytes + command_bytes;
    }
    announce_dry_run(extraction.plan);
    fmt::print("To write to {}: {}\n", options.directory, human_bytes(bytes));
    return {};
}

Status extract_to_directory(const Options& options, Catalog& catalog) {
    FileSystem& files = system_files();
    const std::string& directory = options.directory;
    WorkDirectory::remove_abandoned(directory);
    KEEL_TRY(check_empty_directory(directory));
    KEEL_TRY(const Extraction extraction, extract(catalog, options.target, directory, Extraction::Purpose::keep));
    const Plan& plan = extraction.plan;
    warn_about_archive(catalog, options.target, plan);
    KEEL_TRY(delete_foreign_keys(options, extraction));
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

}  // namespace

Status restore_archive(const Options& options, Catalog& catalog) {
    ::umask(::umask(0) | S_IWGRP | S_IRWXO);
    if (options.into) return restore_into_server(options, catalog);
    if (!options.rdb_file.empty()) return restore_to_rdb_file(options, catalog);
    return options.dry_run ? rehearse_directory(options, catalog) : restore_to_directory(options, catalog);
}

}  // namespace keel::backup
