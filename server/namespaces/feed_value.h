// SPDX-License-Identifier: BSD-3-Clause
//
// A copy of a key's value, as the fields that follow `event` and `key` in an entry of a feed.
//
//     string, JSON     value BYTES
//     hash             .FIELD VALUE ...      the dot keeps a field named `key` apart from the entry's own
//
// Invariant: it has the whole value, or no field at all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "datatypes/core/type.h"

namespace keel {

class Keyspace;

class FeedValue {
  public:
    // Becomes empty if the value has another type, or more than `max_bytes`. O(max_bytes). Blocks for a cold value.
    void assign(const Keyspace& keyspace, const Entry& entry, std::uint64_t max_bytes);
    // The views end with the next assign().
    void append_to(std::vector<Bytes>& words) const;

  private:
    void add(Bytes word);
    void add_hash(const ValueRef& value, std::uint64_t max_bytes);
    void add_text(Bytes text, std::uint64_t max_bytes);

    std::string bytes_;
    std::vector<std::size_t> ends_;  // of each word in bytes_
};

}  // namespace keel
