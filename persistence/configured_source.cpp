// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/configured_source.h"

#include "protocol/base/log.h"

namespace keel {

Result<int> ConfiguredSource::start(const rdb::SnapshotContent& content, const SnapshotTask& task) {
    if (running()) return Error{"another snapshot is in progress"};
    if (settings_.method == Snapshot::Method::fork) {
        Result<int> forked = forked_.start(content, task);
        if (forked) {
            last_method_ = Snapshot::Method::fork;
            return forked;
        }
        ++fork_failures_;
        if (!task.failure_text.empty())
            log_warning("Can't start a child process ({}): using the forkless snapshot method", forked.error().text());
    }
    Result<int> started = forkless_.start(content, task);
    if (started) last_method_ = Snapshot::Method::forkless;
    return started;
}

}  // namespace keel
