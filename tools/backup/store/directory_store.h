// SPDX-License-Identifier: BSD-3-Clause
//
// Objects as files below a directory.
//
// An object is written to `.partial-XXXXXX`, synced, and then renamed. Its writer holds a lock on that file, so a
// partial file without a lock is the leftover of a crash. Opening the store for writing removes those.
#pragma once

#include "tools/backup/store/object_store.h"

namespace keel::backup {

[[nodiscard]] Result<std::unique_ptr<ObjectStore>> open_directory_store(const StoreOptions& options);

}  // namespace keel::backup
