// SPDX-License-Identifier: BSD-3-Clause
//
// Marks a part of a value that needs a recent RDB version. Instances count themselves, because the version is at the
// start of a file, and scanning all values before writing them would take too long.
#pragma once

#include <atomic>
#include <cstdint>

#include "datatypes/core/rdb_tags.h"

namespace keel {

template <RdbTag kTag>
class NewestPart {
  public:
    NewestPart() { add(1); }
    NewestPart(const NewestPart&) : NewestPart() {}
    NewestPart& operator=(const NewestPart&) = default;
    ~NewestPart() { add(-1); }

    // Also for values that have no object while they are cold.
    static void add(std::int64_t parts) { alive_.fetch_add(parts, std::memory_order_relaxed); }

    // Whether this process has one. Values that are being freed in the background still count.
    [[nodiscard]] static bool any() { return alive_.load(std::memory_order_relaxed) != 0; }

  private:
    inline static std::atomic<std::int64_t> alive_{0};
};

using Redis86Part = NewestPart<RdbTag::stream4>;  // the IDMP records of a stream
using Redis88Part = NewestPart<RdbTag::stream5>;  // pending entries released by XNACK
using ArrayPart = NewestPart<RdbTag::array>;

}  // namespace keel
