// SPDX-License-Identifier: BSD-3-Clause
//
// BigKeys: the largest of the keys that a scan passes to it, by the estimate of MEMORY USAGE.
//
// Invariants:
//   1. keys() has at most kMaxKeys elements, in descending order of bytes.
//   2. A key that the scan repeats is listed once.
//   3. Expired keys, and keys that a slot migration hides, are not listed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "datatypes/keyspace/keyspace.h"

namespace keel {

struct BigKey {
    int db = 0;
    std::string name;           // at most BigKeys::kMaxNameBytes
    bool is_truncated = false;  // `name` is only the beginning, so ACL patterns cannot be checked against it
    Type type = Type::string;
    std::uint64_t size = 0;  // elements, or the length of a string
    std::uint64_t bytes = 0;
};

class BigKeys {
  public:
    static constexpr std::size_t kMaxKeys = 32;
    static constexpr std::size_t kMaxNameBytes = 256;

    void offer(const Database& db, const Entry& entry, std::uint64_t size);
    [[nodiscard]] const std::vector<BigKey>& keys() const { return keys_; }

  private:
    std::vector<BigKey> keys_;
    // Parallel to keys_. Distinguishes keys whose truncated names are equal; never dereferenced.
    std::vector<std::uintptr_t> addresses_;
};

}  // namespace keel
