// SPDX-License-Identifier: BSD-3-Clause
//
// Whether the servers of `run` are those whose data the archive has. Otherwise their data would become the newest state,
// and retention would delete the original.
//
// Servers have no lasting identity: a restart or a failover can change both the replication ID and the address. So they
// are accepted if they share either with the last logs, or if one of the configured addresses is the same as then.
// This is checked at startup. After that, Discovery follows only the members of the same deployment.
#pragma once

#include <set>

#include "tools/backup/archive/catalog.h"
#include "tools/backup/options.h"
#include "tools/backup/run/discovery.h"
#include "tools/client/connection.h"

namespace keel::backup {

// The `sources` field of a log from this primary.
[[nodiscard]] std::string source_names(const Options& options, const client::Address& primary);

class ArchivedSource {
  public:
    explicit ArchivedSource(const Catalog& catalog);

    // Returns the `source-epoch` for new logs, or kOtherSource. If the addresses do not decide, it waits for a primary.
    [[nodiscard]] Result<std::int64_t> admit(const Options& options, Discovery& discovery,
                                             const client::Connector& connector) const;

  private:
    [[nodiscard]] bool knows_address(const client::Address& address) const;
    [[nodiscard]] bool knows_options(const Options& options) const;
    [[nodiscard]] Result<bool> knows_primaries(Discovery& discovery, const client::Connector& connector) const;

    std::int64_t epoch_ = 0;
    std::string last_server_;     // empty for a new archive
    bool lacks_sources_ = false;  // an earlier release has written the last log
    bool is_cluster_ = false;
    std::set<std::string> names_;
    std::set<std::string> replication_ids_;
};

}  // namespace keel::backup
