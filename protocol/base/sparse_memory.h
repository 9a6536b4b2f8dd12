// SPDX-License-Identifier: BSD-3-Clause
//
// What compaction needs to move allocations with ordinary `new` and `delete`. memory_use.cpp implements it.
#pragma once

namespace keel {

// Whether the address is within an allocation of malloc or `new` whose slab has enough free space to be worth emptying.
// It is false for large allocations, which have pages of their own, and without jemalloc. Under a sanitizer it is always
// true, so that each pointer to an old address is reported.
[[nodiscard]] bool is_sparse(const void* address) noexcept;

// While it exists, its thread bypasses the allocator's cache, so new allocations fill the oldest slabs first. The cache
// would return the addresses that compaction has just freed. Creating one takes some microseconds.
class DenseAllocations {
  public:
    DenseAllocations() noexcept;
    ~DenseAllocations();
    DenseAllocations(const DenseAllocations&) = delete;
    DenseAllocations& operator=(const DenseAllocations&) = delete;

  private:
    bool was_cached_;
};

}  // namespace keel
