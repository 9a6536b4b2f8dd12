// SPDX-License-Identifier: BSD-3-Clause
//
// HoleCloser: keeps holes within `memory-limit` while the event loop is blocked: during a transaction, a script or a load.
// Values that these delete or cool are scattered over all pages, so the large values that replace them need new ones,
// although the allocated memory stays the same. At other times, the memory guard and the defragmentation see to that.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "conf/settings/memory.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/background.h"
#include "server/memory/memory_guard.h"

namespace keel {

class HoleCloser {
  public:
    // `may_wait` tells whether the completions of `background`, which frees values, may run now.
    HoleCloser(Keyspace& keyspace, const Memory& settings, const Clock& clock, MemoryGuard& guard,
               Background& background, std::function<bool()> may_wait)
        : keyspace_(keyspace),
          settings_(settings),
          clock_(clock),
          guard_(guard),
          background_(background),
          may_wait_(std::move(may_wait)) {}

    // Between two commands. Once much was allocated or freed, it measures the footprint, and defragments if that is
    // close to the limit. That invalidates all Entry pointers.
    void work();
    // The same before `wanted_bytes` are allocated, on any thread.
    void make_room(std::uint64_t wanted_bytes);

  private:
    [[nodiscard]] std::uint64_t hole_bytes() const;
    [[nodiscard]] bool has_much_changed() const;
    [[nodiscard]] bool is_pass_due(std::uint64_t wanted_bytes) const;
    void look(std::uint64_t wanted_bytes);

    Keyspace& keyspace_;
    const Memory& settings_;
    const Clock& clock_;
    MemoryGuard& guard_;
    Background& background_;
    std::function<bool()> may_wait_;
    std::uint64_t allocated_bytes_ = 0;  // thread_allocated_bytes() at the last look
    std::uint64_t malloced_bytes_ = 0;   // likewise
    std::uint64_t left_bytes_ = 0;       // the holes after the last pass
};

}  // namespace keel
