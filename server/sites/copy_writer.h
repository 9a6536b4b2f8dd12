// SPDX-License-Identifier: BSD-3-Clause
//
// The copy from which a new site starts: a sequence of RESP commands, cut into compressed frames at any byte.
//
//     PART joining | PART journal ... | the shared keys, as by rdb::write_commands | PART joined
//
// Local keys, functions and indexes are not in it. Not here: reading it (copy_loader.h).
#pragma once

#include "persistence/rdb/snapshot_stream.h"
#include "server/sites/copy_spool.h"
#include "server/storage/chunk_queue.h"

namespace keel::sites {

inline constexpr Bytes kPartCommand = "PART";

// On the thread of the snapshot.
Status spool_shared_keys(const SharedKeys& shared, rdb::SnapshotStream& snapshot, CopySpool& keys);
// On another thread, at the pace of the joiner. `state` is of the moment of the snapshot.
Status write_copy(const SavedValues::Producer& state, CopySpool& keys, SnapshotChunkQueue& frames);

}  // namespace keel::sites
