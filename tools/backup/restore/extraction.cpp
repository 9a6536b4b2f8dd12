// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/extraction.h"

#include "persistence/aof/manifest.h"
#include "persistence/posix_file_system.h"
#include "protocol/base/random.h"
#include "tools/backup/archive/object_reader.h"
#include "tools/backup/progress.h"
#include "tools/backup/restore/log_filter.h"
#include "tools/backup/restore/snapshot_filter.h"

namespace keel::backup {

namespace {

constexpr Bytes kAofPrefix = "appendonly.aof";

struct AofLayout {
    aof::Manifest manifest;
    AofPaths paths;

    explicit AofLayout(const std::string& directory) {
        manifest.replace_base(kAofPrefix, true, 0);
        paths.snapshot = join_path(directory, manifest.base()->name);
        paths.commands = join_path(directory, manifest.add_incremental(kAofPrefix).name);
    }
};

Status extract_logs(Catalog& catalog, const ShardPlan& shard, std::int64_t database, AppendFile& out) {
    const Header& base = shard.base.header;
    const std::int64_t timeline = shard.base.name.timeline;
    Progress progress{fmt::format("Reading the writes of timeline {}", timeline)};
    ObjectReader logs{catalog, ObjectName::log(timeline, base.first_log), shard.last_log, base.timeline_id};
    std::optional<LogFilter> filter;
    while (logs.has_next()) {
        KEEL_TRY(const Header log, logs.next());
        if (!filter && log.begin_offset > base.end_offset) break;
        if (!filter)
            filter.emplace(out, LogFilter::Range{log.begin_offset, base.end_offset, database, shard.time, shard.offset,
                                                 shard.definitions_end});
        KEEL_TRY(logs.read_payload([&filter](Bytes piece) { return filter->write(piece); }));
        if (filter->has_reached_end()) return filter->flush();
        if (filter->offset() != log.end_offset) break;
        if (!shard.offset && log.end_ms >= shard.time) return filter->flush();
        KEEL_TRY(shard.offset ? progress.update(log.end_offset - base.end_offset, *shard.offset - base.end_offset)
                              : progress.update(log.end_ms - base.end_ms, shard.time - base.end_ms));
    }
    return Error{fmt::format("the logs after {} do not match the offsets in their headers", shard.base.name.text())};
}

// The node gets a new ID and knows no other, so it cannot disturb the original cluster if that is still running.
Status write_nodes_conf(const std::string& directory, const SlotMap& map, std::size_t epoch) {
    std::string slots = map.owned;
    std::ranges::replace(slots, ',', ' ');
    const std::string text =
        fmt::format("{0} :0@0 myself,master - 0 0 {1} connected {2}\nvars currentEpoch {1} lastVoteEpoch 0\n",
                    secret_hex(40), epoch, slots);
    return replace_file(system_files(), join_path(directory, "nodes.conf"), join_path(directory, "temp"), text);
}

Status extract_aof(Catalog& catalog, const ShardPlan& shard, const std::string& directory,
                   Extraction::Purpose purpose) {
    FileSystem& files = system_files();
    const AofLayout layout{directory};
    KEEL_TRY(files.make_folder(directory));
    KEEL_TRY(const auto snapshot, files.create(layout.paths.snapshot));
    KEEL_TRY(const auto commands, files.create(layout.paths.commands));
    KEEL_TRY(const std::int64_t database, extract_base(catalog, shard.base, *snapshot));
    KEEL_TRY(extract_logs(catalog, shard, database, *commands));
    if (purpose == Extraction::Purpose::keep) {
        KEEL_TRY(snapshot->sync());
        KEEL_TRY(commands->sync());
    }
    return replace_file(files, join_path(directory, kAofPrefix) + ".manifest", join_path(directory, "temp"),
                        layout.manifest.text());
}

Status extract_shards(Catalog& catalog, const Extraction& extraction, Extraction::Purpose purpose) {
    for (std::size_t index = 0; index < extraction.plan.shards.size(); ++index) {
        const ShardPlan& shard = extraction.plan.shards[index];
        const std::string directory = extraction.shard_path(index);
        KEEL_TRY(system_files().make_folder(directory));
        KEEL_TRY(extract_aof(catalog, shard, join_path(directory, "appendonlydir"), purpose));
        if (!extraction.plan.is_cluster) continue;
        KEEL_TRY(write_nodes_conf(directory, shard.slots, index + 1));
    }
    return {};
}

}  // namespace

AofPaths Extraction::aof_paths(std::size_t index) const {
    return AofLayout{join_path(shard_path(index), "appendonlydir")}.paths;
}

Result<std::int64_t> extract_base(Catalog& catalog, const Base& base, AppendFile& out) {
    Progress progress{"Reading snapshot " + base.name.text()};
    SnapshotFilter filter{out};
    std::int64_t bytes = 0;
    const auto consume = [&](Bytes piece) -> Status {
        KEEL_TRY(progress.update(bytes += std::ssize(piece), base.header.bytes));
        return filter.write(piece);
    };
    for (ObjectReader parts{catalog, base}; parts.has_next();) {
        KEEL_TRY(parts.next());
        KEEL_TRY(parts.read_payload(consume));
    }
    return filter.finish();
}

Result<Extraction> extract(Catalog& catalog, const Target& target, const std::string& parent,
                           Extraction::Purpose purpose) {
    while (true) {
        KEEL_TRY(Plan plan, plan_restore(catalog, target, purpose == Extraction::Purpose::load));
        KEEL_TRY(WorkDirectory directory, WorkDirectory::create(parent));
        Extraction extraction{std::move(plan), std::move(directory)};
        Status extracted = extract_shards(catalog, extraction, purpose);
        if (extracted) return extraction;
        if (!extracted.error().is(kDefectFound)) return std::move(extracted).error();
        KEEL_TRY(catalog.refresh());
    }
}

}  // namespace keel::backup
