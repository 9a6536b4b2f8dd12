// SPDX-License-Identifier: BSD-3-Clause
//
// Writes the base file of an AOF: an RDB snapshot, or the commands of the DatasetParts, SELECT and one RESTORE per key.
#pragma once

#include <cstdint>

#include "conf/settings/aof.h"
#include "persistence/aof/manifest.h"
#include "persistence/file_system.h"
#include "persistence/rdb/snapshot_stream.h"

namespace keel::aof {

// A stream with SnapshotContent::as_payloads is written as commands, which holds the payload of one key in memory at a time.
Status write_base(AppendFile& file, rdb::SnapshotStream& stream, const Aof& settings, std::int64_t now_s);

// Fails if keel wrote the base file, which then had contents, and it is empty now. The incremental files alone would
// load as a part of the data, with the replication offset of all of it.
[[nodiscard]] Status refuse_emptied_base(FileSystem& files, const std::string& manifest_path, const Manifest& manifest);

// Whether the base file is empty, and nothing shows that another server wrote it. Unlike has_emptied_base(), this can
// also be true for an intact AOF of Redis.
[[nodiscard]] bool may_have_emptied_base(FileSystem& files, const std::string& directory, const Manifest& manifest);

// Whether the base file is empty, and the other files show that it had contents.
[[nodiscard]] bool has_emptied_base(FileSystem& files, const std::string& directory, const Manifest& manifest);

// Whether the file is named *.base.rdb and has no bytes. It has probably lost its data, but not certainly: Redis 7.0
// writes one if aof-use-rdb-preamble is enabled during the rewrite of an empty dataset.
[[nodiscard]] bool is_empty_rdb_base(FileSystem& files, const std::string& path);

}  // namespace keel::aof
