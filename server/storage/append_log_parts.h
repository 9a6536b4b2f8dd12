// SPDX-License-Identifier: BSD-3-Clause
//
// Private to AppendLog (append_log.cpp, append_log_start.cpp): what it is made of once a log is wanted.
#pragma once

#include <string>

#include "conf/settings/aof.h"
#include "conf/settings/process.h"
#include "persistence/aof/helper.h"
#include "persistence/folder_lock.h"
#include "persistence/snapshot_source.h"
#include "protocol/base/log.h"
#include "replication/stall_detector.h"
#include "server/net/poller.h"
#include "server/process/cpu_list.h"
#include "server/process/process.h"
#include "server/storage/append_log.h"
#include "server/storage/dependencies.h"
#include "server/storage/snapshot_task.h"
#include "server/storage/snapshots.h"

namespace keel {

struct AppendLog::Parts {
    Parts(AppendLog& owner, const StorageDependencies& deps)
        : directory(deps.settings.process.directory),
          // What was posted may run when these parts are gone.
          helper([&owner, &deps] { deps.poller.post([&owner] { owner.run_completions(); }); }, "bio_aof_fsync",
                 [list = deps.settings.process.background_cpus] { bind_thread("bio-cpulist", list); }),
          child(deps.source,
                [this, &deps] {
                    SnapshotTask task = snapshot_task(deps.settings.process, ChildWork::log_rewrite);
                    if (rewrite.loud()) task.failure_text = "Writing the new base of the AOF failed";
                    task.in_child = [is_loud = rewrite.loud(), adjust = std::move(task.in_child)] {
                        if (!is_loud) log_level(LogLevel::nothing);
                        adjust();
                    };
                    return aof::ForkedChild::Setup{deps.snapshots.content(true), std::move(task),
                                                   deps.clock.wall_ms() / 1000};
                }),
          log(aof::Folder{owner.files_, directory, deps.settings.aof.directory, deps.settings.aof.file},
              deps.settings.aof, helper, owner),
          rewrite(log, deps.settings.aof, child, [&owner] { owner.before_switch(); }) {}

    [[nodiscard]] bool waits_for_disk() const { return log.sync_pending() || log.busy(); }
    [[nodiscard]] bool is_disk_stalled() const {
        constexpr std::int64_t kStallUs = 1'000'000;
        return waits_for_disk() && stall.stalled_us() >= kStallUs;
    }

    std::string directory;
    FolderLock lock;
    aof::BackgroundHelper helper;
    aof::ForkedChild child;
    aof::Log log;
    aof::Rewrite rewrite;
    repl::StallDetector stall;
    bool ends_in_foreign_file = false;  // according to the last replay
};

}  // namespace keel
