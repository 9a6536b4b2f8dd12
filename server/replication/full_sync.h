// SPDX-License-Identifier: BSD-3-Clause
//
// The replica's side of a full resynchronization: stores the primary's snapshot, and replaces the data with it.
//
//     receiver: file ─ finish() ─> verified ─> trial: a child reads it ─> old data is dropped ─> loaded in slices
//
// Invariants:
//   1. Existing data is dropped only after the whole snapshot has proved readable.
//   2. If loading still fails, memory is left empty and the files on disk are not replaced (Role::has_data).
//   3. Replacing the AOF blocks the event loop, so loading begins only after the old AOF has been fsynced.
#pragma once

#include <optional>

#include "replication/node.h"
#include "server/replication/dependencies.h"
#include "server/replication/durable_offset.h"
#include "server/replication/local_expiry.h"
#include "server/replication/snapshot_receiver.h"
#include "server/replication/snapshot_trial.h"

namespace keel {

// The replication position of the file that was loaded last, at startup or in a full sync.
struct LoadedPosition {
    std::optional<repl::Place> place;
    int db = 0;
    bool is_modified = false;          // the snapshot is that of a replica whose data differs from its primary's
    bool differs_from_stream = false;  // as in aof::StreamPlace
};

class FullSync {
  public:
    FullSync(const ReplicationDependencies& deps, repl::Node& node, FileSystem& files, LoadedPosition& position,
             LocalExpiry& local_expiry, DurableOffset& durable)
        : deps_(deps),
          node_(node),
          position_(position),
          local_expiry_(local_expiry),
          durable_(durable),
          receiver_(deps.background, files),
          trial_(deps) {}

    [[nodiscard]] SnapshotReceiver& receiver() { return receiver_; }
    // The snapshot has arrived completely.
    void finish();
    // Once per event-loop iteration. Returns true if there is more to do at once.
    bool work();
    // Discards a snapshot that has arrived, unless its loading has begun.
    void abandon();
    // Before a role change: the same, if there is data to keep.
    void keep_old_data();
    // Ends the child process and removes the received file.
    void stop();

    // Whether memory holds any key, function library or search index.
    [[nodiscard]] bool has_data() const;
    // The same without bookkeeping. A primary that starts without any tells its replicas, which then keep theirs.
    [[nodiscard]] bool has_user_data() const;

  private:
    [[nodiscard]] bool awaits_aof();
    void check_received(const Status& received);
    void begin_loading(const Status& readable);
    bool load_some();
    void loaded(const Status& status);
    void announce_new_data();

    const ReplicationDependencies& deps_;
    repl::Node& node_;
    LoadedPosition& position_;
    LocalExpiry& local_expiry_;
    DurableOffset& durable_;
    SnapshotReceiver receiver_;
    SnapshotTrial trial_;
    std::optional<Status> stored_;  // the snapshot is on disk, or why not
    std::uint64_t aof_end_ = 0;     // when the snapshot had arrived
    std::int64_t warn_at_us_ = 0;
    bool loads_ = false;
    bool had_data_ = false;  // before loading began
};

}  // namespace keel
