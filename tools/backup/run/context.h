// SPDX-License-Identifier: BSD-3-Clause
//
// What the threads of `run` share.
#pragma once

#include <algorithm>
#include <filesystem>

#include "tools/backup/options.h"
#include "tools/backup/run/timelines.h"
#include "tools/backup/run/uploader.h"
#include "tools/client/connection.h"

namespace keel::backup {

struct RunContext {
    const Options& options;
    const client::Connector& connector;
    const client::Connector& sample_connector;  // with a short timeout: a frozen primary delays the switch to the next
    Timelines& timelines;
    Uploader& logs;
    Uploader& bases;  // separate, so that a snapshot does not delay the logs
    std::int64_t source_epoch;
    std::atomic<UnixMs> latest_change_ms{0};  // of any shard: all shards must archive that time

    [[nodiscard]] bool is_cluster() const { return !options.cluster_nodes.empty(); }
    [[nodiscard]] std::uint64_t object_bytes() const {
        return std::min<std::uint64_t>(options.spool_bytes / 16, 16U << 20U);
    }
    [[nodiscard]] std::uint64_t spooled_bytes() const { return logs.spooled_bytes() + bases.spooled_bytes(); }
    [[nodiscard]] std::uint64_t free_disk_bytes() const {
        std::error_code unknown;  // gives the largest number
        return std::filesystem::space(options.spool_directory, unknown).available;
    }
    // An upload needs space for the encoded object, so a spool that filled its disk could never drain. Snapshots and
    // reconnections wait for has_disk_space(); the stream is read until is_disk_full().
    [[nodiscard]] bool has_disk_space() const { return free_disk_bytes() >= 8 * object_bytes(); }
    [[nodiscard]] bool is_disk_full() const { return free_disk_bytes() < 3 * object_bytes(); }
    [[nodiscard]] std::int64_t poll_period_ms() const { return std::min<std::int64_t>(options.interval_ms, 1000); }
};

}  // namespace keel::backup
