// SPDX-License-Identifier: BSD-3-Clause
//
// Creates the search indexes of the temporary server on the destination, because a flush has dropped them with the keys.
//
// Invariant: an index that the destination already has stays unchanged.
#pragma once

#include "tools/backup/options.h"
#include "tools/backup/restore/copy_report.h"
#include "tools/backup/restore/destination.h"

namespace keel::backup {

// `only_database` is -1 for all. An index that the destination rejects is reported and counted.
[[nodiscard]] Status copy_indexes(const Options& options, std::int64_t only_database, client::Connection& source,
                                  Destination& destination, CopyReport& report);

}  // namespace keel::backup
