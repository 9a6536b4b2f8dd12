// SPDX-License-Identifier: BSD-3-Clause
//
// The auxiliary data that the search modules of Redis and Valkey write to snapshots.
//
// Invariants:
//   1. Reading never fails. What cannot be parsed becomes an unusable definition (saved_indexes.h).
//   2. No converted index is TEMPORARY, in either direction: it could delete keys that its origin would have kept.
#pragma once

#include <span>
#include <vector>

#include "datatypes/extension/module_items.h"
#include "datatypes/keyspace/dataset_part.h"
#include "datatypes/search/saved_indexes.h"

namespace keel::search {

inline constexpr Bytes kRedisIndexData = "ft_index0";
inline constexpr Bytes kRedisDictionaryData = "scdtype00";
inline constexpr Bytes kValkeyIndexData = "Vk-Search";

[[nodiscard]] inline bool is_search_data(Bytes module) {
    return module == kRedisIndexData || module == kRedisDictionaryData || module == kValkeyIndexData;
}

// For load_index_field().
struct ConvertedField {
    Bytes name;
    std::string value;
    bool was_temporary = false;
};

// Requires is_search_data(). Valkey's items are not used.
[[nodiscard]] std::vector<ConvertedField> convert_module_data(Bytes module, unsigned version,
                                                              std::span<const ModuleItem> items);
void warn_of_temporary(Bytes index);
// Reads and converts a record. Requires is_search_data().
Status read_module_fields(const ModuleRecord& record, absl::FunctionRef<Status(const ConvertedField&)> visit);

// These write the record behind its opcode, for database 0, or nothing if it would be empty. Redis expects the first
// before the keys, and the second after them.
void save_redis_indexes(const Keyspace& keyspace, Saver& out);
void save_redis_dictionaries(const Keyspace& keyspace, Saver& out);

// Adds these records to snapshots. It has no state: they are another form of SavedDefinitions.
class ModuleData final : public DatasetPart {
  public:
    // Requires Keyspace::search, which must outlive it.
    explicit ModuleData(Keyspace& keyspace);

    [[nodiscard]] SavedValues save(Bytes /*field*/) const override { return {}; }
    Status load(Bytes /*field*/, Bytes /*value*/) override { return {}; }
    void clear() override {}
    void save_module(Bytes field, const SettingsView& settings, Saver& out) const override;
    Status load_module(const ModuleRecord& record) override;

  private:
    Keyspace& keyspace_;
};

}  // namespace keel::search
