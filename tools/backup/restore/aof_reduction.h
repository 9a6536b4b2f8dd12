// SPDX-License-Identifier: BSD-3-Clause
//
// Prepares an extracted AOF for the temporary server: removes the keys that --match does not need, and gives renamed
// commands their original names. It needs memory for the largest value or command.
//
// Invariant: a selected key ends with the same value as after loading everything. Other keys may have any older value.
#pragma once

#include "tools/backup/options.h"
#include "tools/backup/restore/extraction.h"

namespace keel::backup {

[[nodiscard]] Status reduce_aof(const Options& options, const AofPaths& aof);

}  // namespace keel::backup
