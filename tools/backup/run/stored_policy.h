// SPDX-License-Identifier: BSD-3-Clause
//
// The counts of daily, weekly and monthly retention that an archive remembers, so that a forgotten option deletes nothing.
// They are in the name of an empty object, which needs neither a key nor a free block:
//
//     keep-7-4-12
//
// Invariant: of several such objects, the largest counts apply. A forged one can therefore only keep more.
#pragma once

#include <string>

#include "tools/backup/archive/catalog.h"
#include "tools/backup/run/retention_policy.h"

namespace keel::backup {

// Fails if a count is omitted, and the archive has retained snapshots but has lost its counts.
[[nodiscard]] Result<RetentionPolicy> resolve_policy(const Catalog& catalog, const RetentionOptions& options);
// Writes nothing to an archive that has never had a count.
[[nodiscard]] Status store_policy(const Catalog& catalog, const RetentionPolicy& policy);
// "Keeping 7 daily, 4 weekly and 12 monthly snapshots"
[[nodiscard]] std::string describe_counts(const RetentionPolicy& policy);

}  // namespace keel::backup
