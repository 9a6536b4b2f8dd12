// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/snapshot_trial.h"

#include <unistd.h>

#include <algorithm>
#include <array>

#include "protocol/base/log.h"
#include "server/core/loading.h"
#include "server/process/process.h"
#include "server/replication/dependencies.h"
#include "server/storage/snapshots.h"

namespace keel {

namespace {

// What the child says if it is not good.
struct Report {
    std::array<char, 500> text{};
};

}  // namespace

SnapshotTrial::SnapshotTrial(const ReplicationDependencies& deps) : deps_(deps), child_(deps.clock) {}

bool SnapshotTrial::begin(const std::string& path) {
    const Status started = child_.start([this, &path](int pipe) {
        adjust_child(deps_.settings.process);
        deps_.loading.begin(0);  // as in the real load, FUNCTION LOAD has no time limit
        const Status good = deps_.snapshots.try_received(path);
        if (good) return 0;
        Report report;
        const Bytes text = Bytes{good.error().text()}.substr(0, report.text.size() - 1);
        std::copy(text.begin(), text.end(), report.text.begin());
        return ::write(pipe, &report, sizeof(report)) == sizeof(report) ? 1 : 2;
    });
    if (!started) log_warning("The snapshot of the primary is loaded untried: {}", started.error().text());
    return started.has_value();
}

std::optional<Status> SnapshotTrial::poll() {
    const auto end = child_.poll();
    if (!end) return std::nullopt;
    if (end->good) return Status{};
    Report report;
    if (child_.read(report)) return Status{Error{std::string{report.text.data()}}};
    return Status{Error{"the process that tried to read it ended early"}};
}

void SnapshotTrial::stop() {
    if (!child_.running()) return;
    child_.kill();
    static_cast<void>(child_.wait());
}

}  // namespace keel
