// SPDX-License-Identifier: BSD-3-Clause
//
// ListpackIndex: speeds up many searches of one listpack within a command, such as SINTER or ZDIFF. The first searches
// are linear. Once they have cost about as much as hashing every key, a temporary hash table of offsets is built.
//
// Invariant: every call passes the same unmodified listpack, whose keys are distinct, and the same `skip`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "datatypes/encodings/listpack.h"

namespace keel {

class ListpackIndex {
  public:
    ListpackIndex() = default;
    // For the command's operand of this position. Only the first operands get a table, which bounds the memory.
    explicit ListpackIndex(std::size_t operand) : is_allowed_(operand < kMaxOperands) {}

    // The same result as list.find(list.first(), text, skip).
    [[nodiscard]] ListpackView::Place find(const ListpackView& list, Bytes text, unsigned skip);

  private:
    static constexpr std::size_t kMaxOperands = 64;

    void build(const ListpackView& list, unsigned skip);

    std::vector<std::uint32_t> offsets_;  // open addressing, at most a quarter full; 0 is a free slot
    unsigned searches_ = 0;
    bool is_allowed_ = true;
};

}  // namespace keel
