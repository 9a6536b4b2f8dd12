// SPDX-License-Identifier: BSD-3-Clause
//
// Spelling dictionaries in snapshots. saved_indexes.h has their format.
#include "datatypes/search/index/catalog.h"
#include "datatypes/search/saved_indexes.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel::search {

std::vector<std::string> save_dictionaries(const Keyspace& keyspace) {
    if (keyspace.search == nullptr) return {};
    std::vector<std::string> values;
    for (const auto& [id, list] : keyspace.search->dictionaries.all()) {
        SavedIndex::Commands commands{{kDictionaryCommand, Bytes{id.second}}};
        commands[0].insert(commands[0].end(), list->words.begin(), list->words.end());
        values.push_back(SavedIndex::encode(id.first->index(), id.second, commands));
    }
    return values;
}

void load_dictionary(Catalog& catalog, const Database& db, const SavedIndex& saved) {
    const Result<SavedIndex::Commands> commands = saved.commands();
    if (!commands) {
        return log_warning("The spelling dictionary {} is skipped: {}. Add its words again with FT.DICTADD",
                           user_data(keel::quoted(saved.name)), commands.error().text());
    }
    catalog.dictionaries.drop(db, saved.name);
    for (const Bytes word : std::span{commands->front()}.subspan(2)) catalog.dictionaries.add(db, saved.name, word);
}

}  // namespace keel::search
