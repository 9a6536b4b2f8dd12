// SPDX-License-Identifier: BSD-3-Clause
//
// The definitions from a snapshot that this server cannot use. They are kept, so that the next save does not lose them.
//
// Invariant: like indexes, they follow their database through SWAPDB, and a flush drops them (saved_definitions.h).
#pragma once

#include <map>
#include <string>
#include <utility>

#include "datatypes/keyspace/keyspace.h"

namespace keel::search {

class UnsupportedIndexes {
  public:
    struct Kept {
        std::uint8_t version;  // this and the body are those of saved_indexes.h
        std::string body;
        std::string reason;
    };
    using ByName = std::map<std::pair<const Database*, std::string>, Kept>;

    [[nodiscard]] const ByName& all() const { return kept_; }
    // Null if there is none.
    [[nodiscard]] const Kept* find(const Database& db, Bytes name) const {
        const auto found = kept_.find({&db, std::string{name}});
        return found == kept_.end() ? nullptr : &found->second;
    }

    void add(const Database& db, Bytes name, Kept kept) {
        kept_.insert_or_assign({&db, std::string{name}}, std::move(kept));
    }
    void remove(const Database& db, Bytes name) { kept_.erase({&db, std::string{name}}); }
    void remove_all(const Database& db) {
        std::erase_if(kept_, [&db](const auto& one) { return one.first.first == &db; });
    }

  private:
    ByName kept_;
};

}  // namespace keel::search
