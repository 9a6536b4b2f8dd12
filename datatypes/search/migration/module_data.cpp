// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/migration/module_data.h"

#include "conf/settings/search.h"
#include "datatypes/keyspace/keyspace.h"

namespace keel::search {

Status read_module_fields(const ModuleRecord& record, absl::FunctionRef<Status(const ConvertedField&)> visit) {
    const ModuleLoader header{record.in, record.id};
    const bool needs_items = !record.is_from_keel && header.name() != kValkeyIndexData;  // that includes all vectors
    std::vector<ModuleItem> items;
    KEEL_TRY(read_module_items(record.in, header.name(), [&](ModuleItem&& item) {
        if (needs_items) items.push_back(std::move(item));
    }));
    if (record.is_from_keel) return {};
    for (const ConvertedField& field : convert_module_data(header.name(), header.version(), items))
        KEEL_TRY(visit(field));
    return {};
}

ModuleData::ModuleData(Keyspace& keyspace)
    : DatasetPart({{.name = kRedisIndexData, .kind = FieldKind::module_before_keys},
                   {.name = kValkeyIndexData, .kind = FieldKind::module_before_keys},
                   {.name = kRedisDictionaryData, .kind = FieldKind::module_after_keys}}),
      keyspace_(keyspace) {
    keyspace.parts.add(*this);
}

void ModuleData::save_module(Bytes field, const SettingsView& settings, Saver& out) const {
    if (!settings.search.saves_for_redis) return;
    if (field == kRedisIndexData) save_redis_indexes(keyspace_, out);
    if (field == kRedisDictionaryData) save_redis_dictionaries(keyspace_, out);
}

Status ModuleData::load_module(const ModuleRecord& record) {
    return read_module_fields(record, [&](const ConvertedField& field) {
        if (record.mode == LoadMode::trial) return Status{};  // they are all in database 0
        if (field.was_temporary) warn_of_temporary(SavedIndex::parse(field.value).name);
        return load_index_field(keyspace_, field.name, field.value);
    });
}

}  // namespace keel::search
