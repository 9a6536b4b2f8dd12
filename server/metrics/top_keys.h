// SPDX-License-Identifier: BSD-3-Clause
//
// TopKeys: the keys that weigh most in a stream of (key, weight), in bounded memory: "Space Saving" with the work put
// off. It counts every key it meets. When there are 2 * kKept, the lighter half is forgotten, and `floor_` remembers how
// much a forgotten key may have weighed. A key that is new, or comes back, has this as its `base`, so that it is not the
// first to be forgotten again.
//
// Always true:
//   1. A key weighed at least `seen`, and at most `seen + base`. For keys that were never forgotten this is exact.
//   2. A key that is not here weighed at most floor_, and floor_ is below 1 / kKept of total().
//      So each key with a thousandth of all weight is here.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <unordered_map>
#include <vector>

#include "datatypes/encodings/hash.h"
#include "protocol/base/bytes.h"

namespace keel {

class TopKeys {
  public:
    static constexpr std::size_t kKept = 1024;

    struct Weighed {
        Bytes key;
        std::uint64_t weight;
    };

    // O(1) on average.
    void add(Bytes key, std::uint64_t weight);
    // At most so many, the heaviest first; of each what was certainly seen. Views end with the next add().
    [[nodiscard]] std::vector<Weighed> heaviest(std::size_t most) const;
    [[nodiscard]] std::uint64_t total() const { return total_; }

  private:
    struct Seen {
        std::uint64_t seen;
        std::uint64_t base;
        [[nodiscard]] std::uint64_t at_most() const { return seen + base; }
    };
    void forget_lighter_half();

    std::unordered_map<std::string, Seen, BytesHash, std::equal_to<>> keys_;
    std::uint64_t floor_ = 0;
    std::uint64_t total_ = 0;
};

}  // namespace keel
