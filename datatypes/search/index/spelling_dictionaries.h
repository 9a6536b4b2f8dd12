// SPDX-License-Identifier: BSD-3-Clause
//
// The named word lists of FT.DICTADD, which FT.SPELLCHECK includes or excludes.
//
// Invariants:
//   1. No dictionary is empty.
//   2. Like indexes, they follow their database through SWAPDB, and a flush or a full resync drops them.
#pragma once

#include <absl/container/btree_set.h>

#include <map>
#include <memory>
#include <string>

#include "datatypes/core/steps.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/lazy_free.h"

namespace keel::search {

struct WordList {
    absl::btree_set<std::string, std::less<>> words;  // as they were given
    std::size_t bytes = 0;                            // of the words and their share of the tree

    [[nodiscard]] std::size_t memory() const { return bytes; }
};

class SpellingDictionaries {
  public:
    using ByName = std::map<std::pair<const Database*, std::string>, std::shared_ptr<WordList>>;

    explicit SpellingDictionaries(LazyFree& lazy_free) : lazy_free_(lazy_free) {}

    [[nodiscard]] const ByName& all() const { return lists_; }
    [[nodiscard]] std::size_t memory() const { return bytes_; }
    // Null if there is none. It changes in place, which invalidates its iterators.
    [[nodiscard]] std::shared_ptr<const WordList> find(const Database& db, Bytes name) const;

    // These return whether the dictionary has changed.
    bool add(const Database& db, Bytes name, Bytes word);
    bool remove(const Database& db, Bytes name, Bytes word);
    void drop(const Database& db, Bytes name);
    void drop_all(const Database& db);

  private:
    LazyFree& lazy_free_;
    ByName lists_;
    std::size_t bytes_ = 0;
};

// In ascending order. The list may change between steps: as with SCAN, each word that stays is visited once.
// `visit` returns its work, for a StepMeter.
Steps visit_words(std::shared_ptr<const WordList> list, std::function<std::size_t(Bytes)> visit);

}  // namespace keel::search
