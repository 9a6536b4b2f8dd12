// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the current primaries: of a replication group, through Sentinel, or of a cluster.
#pragma once

#include <memory>
#include <vector>

#include "tools/backup/options.h"

namespace keel::backup {

class Discovery {
  public:
    [[nodiscard]] static Result<std::unique_ptr<Discovery>> create(const Options& options);
    virtual ~Discovery() = default;

    // After an error, the previous answer remains the best one.
    [[nodiscard]] virtual Result<std::vector<client::Address>> primaries() = 0;
};

}  // namespace keel::backup
