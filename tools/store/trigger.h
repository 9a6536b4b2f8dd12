// SPDX-License-Identifier: BSD-3-Clause
//
// The PostgreSQL triggers that notify a store's channel: their script for --print-sql, and the check that they exist.
#pragma once

#include "tools/store/backend.h"

namespace keel::connector {

// The setting keel.writer in the sessions that save this store. Its trigger skips their writes.
[[nodiscard]] inline std::string writer_tag(const StoreConfig& store) { return store.name + "/" + store.channel; }
// False if a statement is a routine or has a WITH clause. The trigger could not tell the saved row from the others that
// it changes, so keel.writer must not be set.
[[nodiscard]] bool writes_only_own_rows(const StoreConfig& store);

struct TriggerTarget {
    std::string table;  // as in SQL
    // An SQL expression of type text: the key, without its prefix, of the row with this name. NULL if its columns are.
    std::function<std::string(Bytes row)> key_of;
};

// The script can be run repeatedly.
[[nodiscard]] Result<std::string> trigger_sql(const StoreConfig& store);

// Says which changes would not be notified, and what to do. Empty if there are none. It opens a connection.
[[nodiscard]] Result<std::string> find_trigger_problem(const StoreConfig& store, const StoreDescription& description);

}  // namespace keel::connector
