// SPDX-License-Identifier: BSD-3-Clause
//
// The increments of one cell that a late put or clear may have to keep. Each takes a few bytes.
//
//     for each site    block -> block -> ...        block: | time since the previous one, varint | delta, zigzag | ... |
//
// Invariants:
//   1. The increments of a site arrive in the order of their stamps.
//   2. No queue and no block is empty.
#pragma once

#include <list>
#include <string>
#include <vector>

#include "replication/sites/stamp.h"

namespace keel::sites {

[[nodiscard]] constexpr std::int64_t wrapping_sum(std::int64_t a, std::int64_t b) {
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(a) + static_cast<std::uint64_t>(b));
}

class Increments {
  public:
    void add(const Stamp& stamp, std::int64_t delta);
    // Including those at `stamp`. Amortized O(1).
    void drop_through(const Stamp& stamp);

    [[nodiscard]] bool empty() const { return queues_.empty(); }
    [[nodiscard]] std::int64_t sum() const;
    // Not set if empty.
    [[nodiscard]] Stamp first() const;
    [[nodiscard]] Stamp last() const;
    // An estimate. O(sites).
    [[nodiscard]] std::size_t memory_bytes() const;

  private:
    static constexpr std::size_t kBlockBytes = 3800;  // just below a capacity that a growing string has

    struct Block {
        Time base;  // of the increment before `offset`
        Time last;
        std::uint64_t sum = 0;
        std::size_t offset = 0;
        std::string bytes{};
    };
    struct Queue {
        void drop_through(const Stamp& stamp);

        SiteId site;
        std::uint64_t sum = 0;
        std::list<Block> blocks{};
    };

    std::vector<Queue> queues_;
};

}  // namespace keel::sites
