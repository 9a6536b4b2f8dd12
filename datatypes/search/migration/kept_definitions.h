// SPDX-License-Identifier: BSD-3-Clause
//
// Reads and edits the unsupported definitions of one database (index/unsupported_indexes.h), which also hold their aliases.
#pragma once

#include <algorithm>

#include "datatypes/search/index/catalog.h"
#include "datatypes/search/saved_indexes.h"

namespace keel::search {

class KeptDefinitions {
  public:
    using Commands = SavedIndex::Commands;

    KeptDefinitions(Catalog& catalog, const Database& db) : catalog_(catalog), db_(db) {}

    // The definition that has this alias, or else `name` itself.
    [[nodiscard]] Bytes resolve(Bytes name) const {
        const Commands commands = find(name);
        return commands.empty() ? name : commands[0][1];
    }

    // By name or alias. Empty if there is no readable one.
    [[nodiscard]] Commands find(Bytes name) const {
        for (const auto& [id, kept] : catalog_.unsupported().all()) {
            if (id.first != &db_ || kept.body.find(name) == std::string::npos) continue;
            Commands commands =
                SavedIndex{.version = kept.version, .name = id.second, .body = kept.body}.commands().value_or(
                    Commands{});
            if (id.second == name ||
                std::ranges::any_of(commands, [name](const auto& one) { return adds_alias(one, name); }))
                return commands;
        }
        return {};
    }

    bool remove_alias(Bytes alias) {
        Commands commands = find(alias);
        if (std::erase_if(commands, [alias](const auto& one) { return adds_alias(one, alias); }) == 0) return false;
        update(commands);
        return true;
    }

    void update(const Commands& commands) {
        const std::string value = SavedIndex::encode(db_.index(), commands[0][1], commands);
        const SavedIndex saved = SavedIndex::parse(value);
        UnsupportedIndexes& all = catalog_.unsupported();
        all.add(db_, saved.name, {saved.version, std::string{saved.body}, all.find(db_, saved.name)->reason});
    }

  private:
    static bool adds_alias(const std::vector<Bytes>& command, Bytes alias) {
        return command[0] == "FT.ALIASADD" && command[1] == alias;
    }

    Catalog& catalog_;
    const Database& db_;
};

}  // namespace keel::search
