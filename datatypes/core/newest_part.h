// SPDX-License-Identifier: BSD-3-Clause
//
// Marks a part of a value that needs a recent RDB version. Instances count themselves, because the version is at the
// start of a file, and scanning all values before writing them would take too long.
#pragma once

#include <atomic>
#include <cstdint>

namespace keel {

template <unsigned kRdbVersion>
class NewestPart {
  public:
    NewestPart() { alive_.fetch_add(1, std::memory_order_relaxed); }
    NewestPart(const NewestPart&) : NewestPart() {}
    NewestPart& operator=(const NewestPart&) = default;
    ~NewestPart() { alive_.fetch_sub(1, std::memory_order_relaxed); }

    // Whether this process has one. Values that are being freed in the background still count.
    [[nodiscard]] static bool any() { return alive_.load(std::memory_order_relaxed) != 0; }

  private:
    inline static std::atomic<std::int64_t> alive_{0};
};

using Redis86Part = NewestPart<13>;  // the IDMP records of a stream
using Redis88Part = NewestPart<14>;  // pending entries released by XNACK

}  // namespace keel
