// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/memory_meter.h"

#include "protocol/base/memory_use.h"

#if defined(KEEL_JEMALLOC)
#include <jemalloc/jemalloc.h>
#endif

namespace keel {

#if defined(KEEL_JEMALLOC)
namespace {
std::uint64_t* find_counter(const char* name) {
    std::uint64_t* counter = nullptr;
    std::size_t size = sizeof(counter);
    mallctl(name, &counter, &size, nullptr, 0);
    return counter;
}
}  // namespace
#endif

std::uint64_t thread_allocated_bytes() {
#if defined(KEEL_JEMALLOC)
    thread_local const volatile std::uint64_t* const allocated = find_counter("thread.allocatedp");
    if (allocated != nullptr) return *allocated;
#endif
    return 0;
}

std::int64_t MemoryMeter::thread_balance() {
#if defined(KEEL_JEMALLOC)
    // Volatile, because the compiler assumes that malloc changes no visible memory.
    thread_local const volatile std::uint64_t* const allocated = find_counter("thread.allocatedp");
    thread_local const volatile std::uint64_t* const freed = find_counter("thread.deallocatedp");
    if (allocated != nullptr && freed != nullptr) return static_cast<std::int64_t>(*allocated - *freed);
#endif
    return static_cast<std::int64_t>(malloced_bytes());
}

}  // namespace keel
