// SPDX-License-Identifier: BSD-3-Clause
//
// The part of the dataset that search adds: indexes with their graphs, dictionaries, and the versioned records of a
// cluster. saved_indexes.h has the formats.
//
// Not here: the formats of Redis and Valkey (migration/module_data.h).
#pragma once

#include "datatypes/keyspace/dataset_part.h"

namespace keel {
class Keyspace;
}

namespace keel::search {

class SavedDefinitions final : public DatasetPart {
  public:
    // Requires Keyspace::search, which must outlive it.
    explicit SavedDefinitions(Keyspace& keyspace);

    [[nodiscard]] SavedValues save(Bytes field) const override;
    Status load(Bytes field, Bytes value) override;
    void clear() override {}  // each definition belongs to a database
    [[nodiscard]] bool describes_keys() const override { return true; }
    void on_flush(const Database& db) override;
    [[nodiscard]] bool is_empty() const override;
    void digest(DigestVisitor visit) const override;
    Status check(Bytes field, Bytes value) override;
    Steps save_in_steps(Bytes field, const std::function<void(Bytes)>& emit) const override;

  private:
    Keyspace& keyspace_;
};

}  // namespace keel::search
