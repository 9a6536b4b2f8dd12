// SPDX-License-Identifier: BSD-3-Clause
//
// A primary's time, replication offset and slots. Once the stream has reached that offset, the archive is known to be
// complete before that time. This needs no help from the server, and also works while it is idle.
#pragma once

#include "protocol/base/result.h"
#include "tools/backup/archive/header.h"

namespace keel::client {
class Connection;
}

namespace keel::backup {

struct Sample {
    UnixMs time = 0;         // by the server's clock, before the other fields were read
    UnixMs finished_ms = 0;  // and after
    std::int64_t offset = 0;
    SlotMap slots{};
    bool is_migrating = false;
    bool is_primary = false;
    bool supports_backups = false;  // it sends time records, and does not count a backup as a replica
    std::string replication_id{};
    std::string previous_replication_id{};
    std::int64_t backlog_bytes = 0;
    UnixMs local_ms = 0;  // `time` by the clock of this machine
};

[[nodiscard]] Result<Sample> take_sample(client::Connection& connection, bool is_cluster);

}  // namespace keel::backup
