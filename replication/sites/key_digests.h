// SPDX-License-Identifier: BSD-3-Clause
//
// The messages of SITE VERIFY, and the rule by which two sites compare a key while both take writes.
//
//     KeyBatch      | cursor u64 | count varint | key text | ... |
//     KeyDigests    | stable u64 | frontier u64 | count varint | digest u64 | ... |
//
// A stable key has no change after the stable time, and the site has all changes up to its frontier. So its value is the
// result of the changes up to any time between the two. Sites whose intervals overlap must therefore have the same value.
#pragma once

#include <string>
#include <vector>

#include "protocol/base/result.h"
#include "replication/sites/wire.h"

namespace keel::sites {

struct KeyBatch {
    std::uint64_t cursor = 0;  // of the scan that has found the keys; 0 at its end
    std::vector<std::string> keys{};

    [[nodiscard]] static Result<KeyBatch> decode(Bytes bytes);
    [[nodiscard]] std::string encode() const;
};

// Of the keys of a batch, at one moment of one site.
struct KeyDigests {
    static constexpr std::uint64_t kAbsent = 0;
    static constexpr std::uint64_t kUnstable = 1;

    Time stable = 0;
    Time frontier = 0;
    std::vector<std::uint64_t> digests{};

    [[nodiscard]] static Result<KeyDigests> decode(Bytes bytes);
    [[nodiscard]] std::string encode() const;
    [[nodiscard]] bool can_compare(const KeyDigests& other, std::size_t index) const {
        return stable <= other.frontier && other.stable <= frontier && digests[index] != kUnstable &&
               other.digests[index] != kUnstable;
    }
};

}  // namespace keel::sites
