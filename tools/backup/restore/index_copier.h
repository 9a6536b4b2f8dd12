// SPDX-License-Identifier: BSD-3-Clause
//
// Creates the search indexes of the temporary server on the destination, because a flush has dropped them with the keys.
// Spelling dictionaries count as indexes, and their words are added.
//
// Invariants:
//   1. An index that the destination already has stays unchanged.
//   2. No TEMPORARY index is created: it would later delete keys of the destination.
#pragma once

#include "tools/backup/options.h"
#include "tools/backup/restore/copy_report.h"
#include "tools/backup/restore/destination.h"

namespace keel::backup {

// `only_database` is -1 for all. An index that the destination rejects is reported and counted.
[[nodiscard]] Status copy_indexes(const Options& options, std::int64_t only_database, client::Connection& source,
                                  Destination& destination, CopyReport& report);

}  // namespace keel::backup
