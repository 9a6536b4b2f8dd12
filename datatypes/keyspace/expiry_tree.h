// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the database with the earliest expiry time without visiting all databases: a tournament tree in an array.
//
//     nodes_:  | unused | root | inner nodes ... | database 0 | database 1 | ... |
//
// Invariants:
//   1. Inner node i holds the minimum of nodes 2i and 2i + 1.
//   2. A leaf is up to date unless its database is in stale_, which lists no database twice.
//
// Changing a TTL only marks a database as stale. A query costs O(log databases) for each stale one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <vector>

#include "protocol/base/clock.h"

namespace keel {

class ExpiryTree {
  public:
    struct Earliest {
        std::optional<UnixMs> time;  // empty: no TTL
        int database = 0;
    };

    explicit ExpiryTree(int databases) : leaves_(static_cast<std::size_t>(databases)), nodes_(2 * leaves_.size()) {
        stale_.reserve(leaves_.size());
    }

    void invalidate(int database) {
        if (!leaves_[static_cast<std::size_t>(database)].is_stale) [[unlikely]]
            mark_stale(database);
    }

    // `time_of(database)` returns the earliest expiry time in one database. It is called for the stale ones only.
    template <typename F>
    Earliest find_earliest(const F& time_of) {
        for (const int database : stale_) update({time_of(database), database});
        stale_.clear();
        return nodes_[1];
    }

  private:
    struct Leaf {
        bool is_stale = false;
    };

    static bool is_earlier(const Earliest& a, const Earliest& b) { return a.time && (!b.time || *a.time < *b.time); }

    [[gnu::noinline]] void mark_stale(int database) {
        leaves_[static_cast<std::size_t>(database)].is_stale = true;
        stale_.push_back(database);
    }

    void update(const Earliest& leaf) {
        const auto index = static_cast<std::size_t>(leaf.database);
        leaves_[index].is_stale = false;
        std::size_t node = leaves_.size() + index;
        if (nodes_[node].time == leaf.time) return;
        nodes_[node] = leaf;
        for (node /= 2; node != 0; node /= 2)
            nodes_[node] = std::min(nodes_[2 * node], nodes_[2 * node + 1], is_earlier);
    }

    std::vector<Leaf> leaves_;
    std::vector<Earliest> nodes_;
    std::vector<int> stale_;
};

}  // namespace keel
