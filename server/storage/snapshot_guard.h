// SPDX-License-Identifier: BSD-3-Clause
//
// Guards the snapshot that lies under dir/dbfilename against being written over by mistake.
//
//     start ─ claim() ─> lock file dump.rdb.lock, kept while there are save points; left-over temporaries go
//     save  ─ begin() ─> not another server's ─ before_name() ─> set aside, noted ─ renamed ─ saved()
//
// Always true:
//   1. A server whose data is in the snapshot alone (save points, no AOF) shares it with nobody: the second server with
//      save points ends at its start, and says why. Servers with an AOF share the lock.
//   2. Servers without save points hold no lock. They save when they are told to, unless somebody holds it alone.
//   3. Where `dir` names no folder, many servers are tried out side by side: they are warned, and never refused.
//   4. A snapshot that lay there and was not read at the start (the data came from the AOF) stays as dump.rdb.unread.
//   5. While the AOF is off its manifest knows each snapshot before that gets its name, so the next start finds the
//      newest data.
#pragma once

#include <string>

#include "persistence/file_lock.h"
#include "persistence/file_system.h"
#include "persistence/rdb/snapshot_file.h"

namespace keel {

struct StorageDependencies;

class SnapshotGuard {
  public:
    SnapshotGuard(const StorageDependencies& deps, FileSystem& files) : deps_(deps), files_(files) {}

    // At the start, before anything is loaded.
    Status claim(const std::string& path);
    // Before a save. The error: the file belongs to another server.
    Status begin(const std::string& path);
    // Now and then, while nothing is saved: without save points the file is free for others.
    void cron();
    // For save_snapshot(). It is a value, and may run in a child.
    [[nodiscard]] rdb::BeforeName before_name(const std::string& path, bool in_background = false) const;
    // The snapshot got its name.
    void saved() { unread_.clear(); }
    // The process ends.
    void release() { lock_.release(); }

    // The start found a snapshot there and loaded other data.
    void set_unread(const std::string& path) { unread_ = path; }

  private:
    Status lock(const std::string& path, Patience patience);
    Status refuse(const std::string& path);

    const StorageDependencies& deps_;
    FileSystem& files_;
    FileLock lock_;
    std::string unread_;
    bool warned_ = false;
};

}  // namespace keel
