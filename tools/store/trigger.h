// SPDX-License-Identifier: BSD-3-Clause
//
// --print-sql: the PostgreSQL triggers that notify a store's channel.
#pragma once

#include "tools/store/config.h"

namespace keel::connector {

// The setting keel.writer in the sessions that save this store. Its trigger skips their writes.
[[nodiscard]] inline std::string writer_tag(const StoreConfig& store) { return store.name + "/" + store.channel; }

// Takes the table and its id column from the load statement. The script can be run repeatedly.
[[nodiscard]] Result<std::string> trigger_sql(const StoreConfig& store);

}  // namespace keel::connector
