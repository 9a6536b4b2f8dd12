// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/memory_meter.h"

#include "protocol/base/memory_use.h"

#if defined(KEEL_JEMALLOC)
#include <jemalloc/jemalloc.h>
#endif

namespace keel {

std::int64_t MemoryMeter::thread_balance() {
#if defined(KEEL_JEMALLOC)
    const auto find_counter = [](const char* name) {
        std::uint64_t* counter = nullptr;
        std::size_t size = sizeof(counter);
        mallctl(name, &counter, &size, nullptr, 0);
        return counter;
    };
    // Volatile, because the compiler assumes that malloc changes no visible memory.
    thread_local const volatile std::uint64_t* const allocated = find_counter("thread.allocatedp");
    thread_local const volatile std::uint64_t* const freed = find_counter("thread.deallocatedp");
    if (allocated != nullptr && freed != nullptr) return static_cast<std::int64_t>(*allocated - *freed);
#endif
    return static_cast<std::int64_t>(malloced_bytes());
}

}  // namespace keel
