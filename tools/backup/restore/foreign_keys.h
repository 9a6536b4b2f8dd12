// SPDX-License-Identifier: BSD-3-Clause
//
// Ends each shard's AOF with a DEL of every key in a slot that the shard did not own.
//
// A restored node knows no other node. Redis and Valkey then claim the slots of all their keys at startup, and the real
// owner loses its keys of such a slot if it has the lower epoch.
//
// Invariant: no key of an owned slot is deleted. Any other DEL is harmless, so the search may find too many keys.
#pragma once

#include "tools/backup/options.h"
#include "tools/backup/restore/extraction.h"

namespace keel::backup {

// Does nothing unless the extraction is a whole cluster.
[[nodiscard]] Status delete_foreign_keys(const Options& options, const Extraction& extraction);

}  // namespace keel::backup
