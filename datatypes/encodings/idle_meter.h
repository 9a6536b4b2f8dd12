// SPDX-License-Identifier: BSD-3-Clause
//
// While a background thread frees into the heaps, their counters do not show what one thread did. An IdleMeter, held inside
// a heap's lock, adds the change of its idle bytes to a counter of the calling thread.
#pragma once

#include <cstdint>

namespace keel {

inline constinit thread_local std::int64_t thread_idle_bytes = 0;

template <class Heap>
class IdleMeter {
  public:
    explicit IdleMeter(const Heap& heap) noexcept : heap_(heap), before_(idle_bytes()) {}
    ~IdleMeter() { thread_idle_bytes += idle_bytes() - before_; }
    IdleMeter(const IdleMeter&) = delete;
    IdleMeter& operator=(const IdleMeter&) = delete;

  private:
    [[nodiscard]] std::int64_t idle_bytes() const noexcept {
        return static_cast<std::int64_t>(heap_.bytes_reserved() - heap_.bytes_used());
    }

    const Heap& heap_;
    const std::int64_t before_;
};

}  // namespace keel
