// SPDX-License-Identifier: BSD-3-Clause
//
// Writes a state of the archive as ordinary data directories, inside a work directory:
//
//     shard-1/appendonlydir/{manifest, base.rdb, incr.aof}      and shard-1/nodes.conf for a cluster
//
// If an object turns out to be unusable, it plans again, so an older base can stand in for a corrupt one.
#pragma once

#include "persistence/file_system.h"
#include "tools/backup/restore/plan.h"
#include "tools/backup/restore/work_directory.h"

namespace keel::backup {

struct AofPaths {
    std::string snapshot;
    std::string commands;
};

struct Extraction {
    enum class Purpose : std::uint8_t {
        keep,  // the files are fsynced
        read,
        load,  // for a live server: of a flushed cluster, only the flushed shards
    };

    Plan plan;
    WorkDirectory directory;

    [[nodiscard]] static std::string shard_name(std::size_t index) { return "shard-" + std::to_string(index + 1); }
    [[nodiscard]] std::string shard_path(std::size_t index) const {
        return join_path(directory.path(), shard_name(index));
    }
    [[nodiscard]] AofPaths aof_paths(std::size_t index) const;
};

[[nodiscard]] Result<Extraction> extract(Catalog& catalog, const Target& target, const std::string& parent,
                                         Extraction::Purpose purpose);
// Writes the RDB file of a base, and returns the database that the stream has selected there. May return kDefectFound.
[[nodiscard]] Result<std::int64_t> extract_base(Catalog& catalog, const Base& base, AppendFile& out);

}  // namespace keel::backup
