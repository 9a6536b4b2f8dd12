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
#include "server/net/poller.h"
#include "server/process/cpu_list.h"
#include "server/process/process.h"
#include "server/storage/append_log.h"
#include "server/storage/dependencies.h"

namespace keel {

struct AppendLog::Parts {
    Parts(AppendLog& owner, const StorageDependencies& deps)
        : directory(deps.settings.process.directory),
          // What was posted may run when these parts are gone.
          helper([&owner, &deps] { deps.poller.post([&owner] { owner.run_completions(); }); }, "bio_aof_fsync",
                 [list = deps.settings.process.background_cpus] { bind_thread("bio-cpulist", list); }),
          child(deps.source,
                [this, &deps] {
                    if (!rewrite.loud()) log_level(LogLevel::nothing);
                    adjust_child(deps.settings.process, ChildWork::log_rewrite);
                }),
          log(aof::Folder{owner.files_, directory, deps.settings.aof.directory, deps.settings.aof.file},
              deps.settings.aof, helper, owner),
          rewrite(
              log, deps.settings.aof, child, [&owner](AppendFile& file) { return owner.write_base(file); },
              [&owner] { owner.before_switch(); }) {}

    std::string directory;
    FolderLock lock;
    aof::BackgroundHelper helper;
    aof::ForkedChild child;
    aof::Log log;
    aof::Rewrite rewrite;
};

}  // namespace keel
