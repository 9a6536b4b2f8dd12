// SPDX-License-Identifier: BSD-3-Clause
//
// Ownership of external values: the long strings and paged containers that encoded bytes point to (encoding.h).
// `values` is always a sequence of whole encoded values, such as one value or the entries of a container.
#pragma once

#include <string>

#include "datatypes/json/node.h"

namespace keel::json {

// Consecutive entries of a container. A function that stores them takes ownership of their external values.
struct Entries {
    Bytes bytes;
    std::uint32_t count = 0;

    [[nodiscard]] bool fit_page() const {
        return bytes.size() <= encoding::kMaxPackedBytes && count <= encoding::kMaxPackedEntries;
    }
};

// Null unless the node is an external string.
[[nodiscard]] std::string* long_string_of(Node node);
// Grows by size classes, not by doubling, so that at most a fifth of the capacity is unused.
void append_to_long_string(std::string& text, Bytes suffix);

// The memory that the values own beyond their bytes; 0 if none is external. O(1) for each value.
[[nodiscard]] std::size_t external_memory(Bytes values);
[[nodiscard]] inline std::size_t memory_of(Node node) {
    return node.encoded().size() + external_memory(node.encoded());
}

// Turns a bytewise copy of values into a deep copy.
void clone_externals(std::span<char> values);
void free_externals(Bytes values) noexcept;

// One part of TypeOps::compact. A cursor is a position in the document: the root has all 64-bit numbers, and a
// container divides its range evenly among itself and its children. Values with an empty share stay where they are.
struct CompactionPart {
    struct Range {
        std::uint64_t first;
        std::uint64_t width;
    };

    std::uint64_t cursor;
    int allocations_left = 32;

    // Counts an allocation at this position. Returns true if it belongs to the next part.
    bool ends_before(std::uint64_t position) { return position > cursor && allocations_left-- <= 0; }
};

// Moves what an external value owns. Returns the next cursor, or 0 at the end of the value.
std::uint64_t compact_external(Node node, CompactionPart::Range range, CompactionPart& part);

}  // namespace keel::json
