// SPDX-License-Identifier: BSD-3-Clause
#include "tools/rdb_checker/search_report.h"

#include <fmt/core.h>

#include "datatypes/search/parsing/definition.h"
#include "datatypes/search/saved_indexes.h"
#include "protocol/base/words.h"

namespace keel::check_rdb {

void SearchReport::add(Bytes name, Bytes value) {
    if (name != search::kIndexField && name != search::kDictionaryField) return;
    const search::SavedIndex saved = search::SavedIndex::parse(value);
    const auto warn = [&](const Error& error) {
        notes.push_back(
            fmt::format("[warning] keel cannot use the search index {}: {}", keel::quoted(saved.name), error.text()));
    };
    const Result<search::SavedIndex::Commands> all = saved.commands_to_send();
    if (!all) return warn(all.error());
    const auto arguments = std::span{all->front()}.subspan(1);
    if (name == search::kDictionaryField) {
        notes.push_back(fmt::format("[info] spelling dictionary {} of database {}, {} words", keel::quoted(saved.name),
                                    saved.db, arguments.size() - 1));
    } else if (const auto parsed = search::parse_create(arguments); !parsed) {
        warn(parsed.error());
    }
    if (std::exchange(selected_db, saved.db) != saved.db) commands += fmt::format("SELECT {}\n", saved.db);
    for (const std::vector<Bytes>& command : *all) {
        commands += command[0];
        for (const Bytes argument : std::span{command}.subspan(1)) append_quoted(commands += ' ', argument);
        commands += '\n';
    }
}

}  // namespace keel::check_rdb
