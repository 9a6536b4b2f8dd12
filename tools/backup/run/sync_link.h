// SPDX-License-Identifier: BSD-3-Clause
//
// A replication connection, up to the reply to PSYNC.
#pragma once

#include <atomic>

#include "tools/client/connection.h"

namespace keel::backup {

struct StreamPosition {
    std::string replication_id;
    std::int64_t offset = 0;
};

struct SyncLink {
    std::unique_ptr<client::Connection> connection;
    bool has_snapshot = false;  // a snapshot at `position` follows; otherwise the stream from there
    StreamPosition position;
};

// Without a position, asks for a snapshot and no stream.
[[nodiscard]] Result<SyncLink> open_sync_link(const client::Connector& connector, const client::Address& address,
                                              const std::optional<StreamPosition>& position,
                                              const std::atomic<bool>& cancelled);

}  // namespace keel::backup
