// SPDX-License-Identifier: BSD-3-Clause
//
// The process settings of a snapshot task: OOM score and CPU affinity.
#pragma once

#include "conf/settings/process.h"
#include "persistence/snapshot_source.h"
#include "server/process/cpu_list.h"
#include "server/process/process.h"

namespace keel {

// The caller adds the sink.
[[nodiscard]] inline SnapshotTask snapshot_task(const Process& settings, ChildWork work) {
    const bool is_rewrite = work == ChildWork::log_rewrite;
    SnapshotTask task;
    task.in_child = [&settings, work] { adjust_child(settings, work); };
    task.in_thread = [is_rewrite, cpus = is_rewrite ? settings.aof_rewrite_cpus : settings.snapshot_cpus] {
        bind_thread(is_rewrite ? "aof-rewrite-cpulist" : "bgsave-cpulist", cpus);
    };
    return task;
}

}  // namespace keel
