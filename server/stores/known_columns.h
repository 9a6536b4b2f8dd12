// SPDX-License-Identifier: BSD-3-Clause
//
// The columns with which a store's rows are loaded, as its connectors report them. A field that a cached hash lacks is
// NULL only if its column was loaded. Otherwise the column may be new or renamed, and HINCRBY would overwrite its value.
//
// Invariants:
//   1. A column is known if all connections load it. Each notices a schema change at its own time.
//   2. All rows become stale when a column becomes known. The columns stay known while no connector runs.
//   3. With a connector that names no columns, nothing is refused.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

namespace keel::stores {

struct Store;

class KnownColumns {
  public:
    explicit KnownColumns(Store& store) : store_(store) {}

    // Without names, the connection may load any field.
    void report(std::uint64_t connector, std::span<const Bytes> names);
    // The connection has closed, or will read the schema again before its next load.
    void withdraw(std::uint64_t connector);
    // For a write that depends on whether the field exists.
    [[nodiscard]] Status check(Bytes key, Bytes field) const;

  private:
    // For each column, the first epoch of PendingHashes in which all fresh rows had it.
    using Epochs = std::map<std::string, std::uint64_t, std::less<>>;

    void update();
    [[nodiscard]] bool may_lack_column(Bytes key, Bytes field, std::uint64_t since_epoch) const;

    Store& store_;
    std::map<std::uint64_t, std::set<std::string>> reported_;  // by session
    std::optional<Epochs> known_;                              // none before the first report
    bool allows_any_ = true;
};

}  // namespace keel::stores
