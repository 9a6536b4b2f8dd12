// SPDX-License-Identifier: BSD-3-Clause
//
// A walk over a range of an ordered namespace, in parts. It keeps only the range that is left, and no pointer, so the keys
// and the index may change between two parts.
//
//     forward    | passed | rest ................ | appended later |
//                         ^ from                  ^ to
//
// Invariants:
//   1. The rest only shrinks, and contains every key of the range that has existed since the start and was not collected.
//   2. Keys that are inserted ahead of the walk prolong it, but after a bounded number of them it is_outrun().
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

class Database;
class Entry;
class OrderedKeys;

// The complete index that has all keys with this prefix; null if there is none. It is valid until the command ends.
[[nodiscard]] const OrderedKeys* find_ordered_keys(const Database& db, Bytes prefix);

// The keys from `from` on that are less than `to`.
struct KeyInterval {
    std::string from{};
    std::optional<std::string> to{};  // none: no upper bound

    [[nodiscard]] static KeyInterval with_prefix(Bytes prefix);
    // The least key that is greater than this one.
    [[nodiscard]] static std::string successor(Bytes key) { return std::string{key} + '\0'; }

    [[nodiscard]] bool is_empty() const { return to && *to <= from; }
    [[nodiscard]] bool contains(Bytes key) const { return from <= key && (!to || key < *to); }
    void raise_from(std::string bound);
    void lower_to(std::string bound);
};

enum class KeyOrder : std::uint8_t { ascending, descending };

class OrderedWalk {
  public:
    OrderedWalk(const OrderedKeys& index, KeyInterval interval, KeyOrder order = KeyOrder::ascending);

    // Appends the next `count` entries, which is at least 1, or all that are left. Includes expired and hidden keys.
    void collect(const OrderedKeys& index, std::size_t count, std::vector<const Entry*>& entries);

    [[nodiscard]] bool has_ended() const { return rest_.is_empty(); }
    // Writers insert keys ahead of it as fast as it advances. The caller should find the rest in the database's table.
    [[nodiscard]] bool is_outrun() const { return budget_ == 0; }
    [[nodiscard]] const KeyInterval& rest() const { return rest_; }
    [[nodiscard]] std::size_t bound_bytes() const {
        return rest_.from.capacity() + (rest_.to ? rest_.to->capacity() : 0);
    }

  private:
    KeyInterval rest_;
    std::size_t budget_;  // entries
    KeyOrder order_;
};

}  // namespace keel
