// SPDX-License-Identifier: BSD-3-Clause
//
// What the threads of `run` share.
#pragma once

#include <algorithm>

#include "tools/backup/options.h"
#include "tools/backup/run/timelines.h"
#include "tools/backup/run/uploader.h"
#include "tools/client/connection.h"

namespace keel::backup {

struct RunContext {
    const Options& options;
    const client::Connector& connector;
    Timelines& timelines;
    Uploader& logs;
    Uploader& bases;                          // separate, so that a snapshot does not delay the logs
    std::atomic<UnixMs> latest_change_ms{0};  // of any shard: all shards must archive that time

    [[nodiscard]] bool is_cluster() const { return !options.cluster_nodes.empty(); }
    [[nodiscard]] std::uint64_t object_bytes() const {
        return std::min<std::uint64_t>(options.spool_bytes / 16, 16U << 20U);
    }
    [[nodiscard]] std::uint64_t spooled_bytes() const { return logs.spooled_bytes() + bases.spooled_bytes(); }
    [[nodiscard]] std::int64_t poll_period_ms() const { return std::min<std::int64_t>(options.interval_ms, 1000); }
};

}  // namespace keel::backup
