// SPDX-License-Identifier: BSD-3-Clause
//
// The keys that are neither evicted nor cooled, because a backing store has yet to save them: those without a TTL under
// some prefixes.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "datatypes/keyspace/entry.h"

namespace keel {

class PinnedKeys {
  public:
    void add(int db, Bytes prefix) { prefixes_.emplace_back(db, prefix); }
    [[nodiscard]] bool empty() const { return prefixes_.empty(); }
    [[nodiscard]] bool contains(int db, const Entry& entry) const {
        const auto matches = [&](const auto& prefix) {
            return prefix.first == db && entry.key().starts_with(prefix.second);
        };
        return !empty() && !entry.has_deadline() && std::ranges::any_of(prefixes_, matches);
    }

  private:
    std::vector<std::pair<int, std::string>> prefixes_;
};

}  // namespace keel
