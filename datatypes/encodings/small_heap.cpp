// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/encodings/small_heap.h"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <cstring>
#include <new>
#include <span>

#include "datatypes/encodings/fresh_memory.h"
#include "datatypes/encodings/idle_meter.h"
#include "datatypes/encodings/prefetch.h"
#include "protocol/base/check.h"
#include "protocol/base/memory_use.h"
#include "protocol/base/overflow_file.h"

#if defined(KEEL_JEMALLOC)
#include <jemalloc/jemalloc.h>
#else
#include <malloc.h>
#endif

namespace keel {

namespace detail {
constinit SmallHeap process_heap;
}

namespace {

// From here on a run that is taken ahead of its use is little beside the rest.
constexpr std::size_t kManyRunBytes = 16 * SmallHeap::kRunBytes;
constexpr std::uint32_t kAllFree = (1U << SmallHeap::kSlabsInRun) - 1;
constexpr std::size_t kPageBytes = 4096;  // the least that can be given back; on systems with larger pages none is

// Slab 0 keeps the record of its run.
std::span<char> returnable_pages(void* run, unsigned index) {
    const std::span slab{static_cast<char*>(run) + index * SmallHeap::kSlabBytes, SmallHeap::kSlabBytes};
    return slab.subspan(index == 0 ? kPageBytes : 0);
}

}  // namespace

// Behind the first slab, which goes on being filled; first when there is none.
void SmallHeap::link(Slab* slab) noexcept {
    Slab*& first = room_[slab->cell / kStep - 1];
    if (first == nullptr) {
        slab->next = slab->prev = nullptr;
        first = slab;
        return;
    }
    slab->prev = first;
    slab->next = first->next;
    if (first->next != nullptr) first->next->prev = slab;
    first->next = slab;
}

void SmallHeap::unlink(Slab* slab) noexcept {
    if (slab->next != nullptr) slab->next->prev = slab->prev;
    if (slab->prev != nullptr)
        slab->prev->next = slab->next;
    else
        room_[slab->cell / kStep - 1] = slab->next;
    slab->next = slab->prev = nullptr;
}

void SmallHeap::link_run(Slab* run) noexcept {
    run->run_prev = nullptr;
    run->run_next = runs_;
    if (runs_ != nullptr) runs_->run_prev = run;
    runs_ = run;
}

void SmallHeap::unlink_run(Slab* run) noexcept {
    if (next_deferred_run_ == run) next_deferred_run_ = run->run_next;
    if (run->run_next != nullptr) run->run_next->run_prev = run->run_prev;
    (run->run_prev != nullptr ? run->run_prev->run_next : runs_) = run->run_next;
}

SmallHeap::Slab* SmallHeap::add_run() {
    void* memory = std::aligned_alloc(kRunBytes, kRunBytes);
    KEEL_CHECK(memory != nullptr && "out of memory");
    if (bytes_reserved() >= kManyRunBytes) populate(memory, kRunBytes);
    Slab* run = new (memory) Slab{};
    run->free_slabs = kAllFree;
    runs_ = run;
    reserved_.store(bytes_reserved() + kRunBytes, std::memory_order_relaxed);
    free_slabs_ += kSlabsInRun;
    return run;
}

SmallHeap::Slab* SmallHeap::add_slab(std::size_t cls) {
    Slab* run = runs_ != nullptr ? runs_ : add_run();
    // One that still holds memory, if there is any.
    const std::uint32_t held = run->free_slabs & ~run->returned;
    const auto index = static_cast<unsigned>(std::countr_zero(held != 0 ? held : run->free_slabs));
    run->free_slabs &= ~(1U << index);
    if (held == 0) {
        run->returned &= ~(1U << index);
        --returned_slabs_;
        const std::span<char> pages = returnable_pages(run, index);
        overflow::take_pages(pages.data(), pages.size());
    }
    --free_slabs_;
    if (run->free_slabs == 0) unlink_run(run);
    auto* slab = reinterpret_cast<Slab*>(reinterpret_cast<char*>(run) + index * kSlabBytes);
    slab->cell = static_cast<std::uint32_t>((cls + 1) * kStep);
    slab->capacity = static_cast<std::uint16_t>((kSlabBytes - kHeaderBytes) / slab->cell);
    slab->bump = kHeaderBytes;
    slab->used = 0;
    slab->free = nullptr;
    link(slab);
    return slab;
}

// An empty slab goes back to its run; a run with nothing in it goes back to the system.
void SmallHeap::retire(Slab* slab, bool may_defer) noexcept {
    unlink(slab);
    Slab* run = run_of(slab);
    const auto index = (reinterpret_cast<std::uintptr_t>(slab) - reinterpret_cast<std::uintptr_t>(run)) / kSlabBytes;
    if (run->free_slabs == 0) link_run(run);
    run->free_slabs |= 1U << index;
    ++free_slabs_;
    if (run->free_slabs != kAllFree) {
        if (may_defer && free_slabs_ - returned_slabs_ <= kMaxDeferredSlabs) {
            unlink_run(run);
            link_run(run);  // return_deferred_pages() starts at the front
        } else if (has_excess_slabs()) {
            return_pages(run, static_cast<unsigned>(index));
        }
        return;
    }
    free_slabs_ -= kSlabsInRun;
    returned_slabs_ -= static_cast<std::size_t>(std::popcount(run->returned));
    for (std::uint32_t left = run->returned; left != 0; left &= left - 1)
        overflow::count_pages(std::ssize(returnable_pages(run, static_cast<unsigned>(std::countr_zero(left)))));
    unlink_run(run);
    std::free(run);
    reserved_.store(bytes_reserved() - kRunBytes, std::memory_order_relaxed);
}

bool SmallHeap::has_excess_slabs() const noexcept {
    return free_slabs_ - returned_slabs_ > std::max(kSpareSlabs, bytes_reserved() / kSlabBytes / 128);
}

// Few spare slabs are kept as they are: new cells come as often as old ones go.
bool SmallHeap::return_pages(Slab* run, unsigned index) noexcept {
    const std::span<char> pages = returnable_pages(run, index);
    if (!overflow::return_pages(pages.data(), pages.size())) return false;
    run->returned |= 1U << index;
    ++returned_slabs_;
    return true;
}

// Takes the lock for one slab at a time, so that the event loop can allocate in between.
void SmallHeap::return_deferred_pages() noexcept {
    for (bool is_first = true;; is_first = false) {
        const SpinGuard guard{lock_, true};
        if (is_first) next_deferred_run_ = runs_;
        Slab* const run = next_deferred_run_;
        if (run == nullptr || !has_excess_slabs()) return;
        const std::uint32_t held = run->free_slabs & ~run->returned;
        if (held == 0)
            next_deferred_run_ = run->run_next;
        else if (!return_pages(run, static_cast<unsigned>(std::countr_zero(held))))
            return;
    }
}

void* SmallHeap::copy_if_sparse(const void* p, std::size_t n) {
    KEEL_DCHECK(!shared_);
    if (is_foreign(n)) return keel::copy_if_sparse(p, usable(n));
    const Slab* const slab = slab_of(const_cast<void*>(p));
    const std::size_t cls = class_of(n);
    if (slab == room_[cls] || slab->used > slab->capacity - slab->capacity / 16) return nullptr;
    return std::memcpy(take(cls), p, n);
}

void SmallHeap::free_moved(void* p, std::size_t n) noexcept {
    if (is_foreign(n))
        keel::free_moved(p, n);
    else
        free(p, n);
}

void SmallHeap::trim() noexcept {
    KEEL_DCHECK(!shared_);
    for (Slab* first : room_) {
        while (first != nullptr) {
            Slab* next = first->next;
            if (first->used == 0) retire(first);
            first = next;
        }
    }
}

void SmallHeap::share(bool on) noexcept {
    KEEL_CHECK(on || sharers_ > 0);
    // Only the first and the last write the flag: the thread of another sharer may be reading it.
    if (on ? sharers_++ == 0 : --sharers_ == 0) shared_ = on;
}

void* SmallHeap::allocate_shared(std::size_t n) {
    const SpinGuard guard{lock_, true};
    const IdleMeter meter{*this};
    return take(class_of(n));
}

namespace {
thread_local SmallHeap::FreeBatch* free_batch = nullptr;
}  // namespace

SmallHeap::FreeBatch::FreeBatch(SmallHeap& heap) noexcept : heap_(heap) { free_batch = this; }

SmallHeap::FreeBatch::~FreeBatch() {
    flush();
    heap_.return_deferred_pages();
    free_batch = nullptr;
}

void SmallHeap::FreeBatch::flush() noexcept {
    const SpinGuard guard{heap_.lock_, true};
    for (std::size_t i = 0; i < count_; ++i) {
        if (Slab* const emptied = heap_.put(cells_[i])) heap_.retire(emptied, true);
    }
    count_ = 0;
}

void SmallHeap::free_shared(void* p) noexcept {
    if (FreeBatch* const batch = free_batch; batch != nullptr && &batch->heap_ == this) {
        prefetch(slab_of(p));
        batch->cells_[batch->count_++] = p;
        if (batch->count_ == batch->cells_.size()) batch->flush();
        return;
    }
    const SpinGuard guard{lock_, true};
    const IdleMeter meter{*this};
    Slab* emptied = put(p);
    if (emptied != nullptr) retire(emptied);
}

#if defined(KEEL_SANITIZED)

void* SmallHeap::allocate_foreign(std::size_t n) {
    void* p = std::malloc(usable(n));
    KEEL_CHECK(p != nullptr && "out of memory");
    if (n > kLargestSmall) return p;
    const SpinGuard guard{lock_, shared_};
    count_used(usable(n));
    reserved_.store(bytes_used(), std::memory_order_relaxed);
    return p;
}

void SmallHeap::free_foreign(void* p, std::size_t n) noexcept {
    KEEL_CHECK(usable(malloc_usable_size(p)) == usable(n));  // the size is part of the contract
    std::free(p);
    if (n > kLargestSmall) return;
    const SpinGuard guard{lock_, shared_};
    count_used(0 - usable(n));
    reserved_.store(bytes_used(), std::memory_order_relaxed);
}

std::size_t SmallHeap::usable_foreign(std::size_t n) noexcept {
    return n > kLargestSmall ? (n + 15) & ~std::size_t{15} : (class_of(n) + 1) * kStep;
}

#elif defined(KEEL_JEMALLOC)

void* SmallHeap::allocate_foreign(std::size_t n) {
    void* p = mallocx(n, 0);
    KEEL_CHECK(p != nullptr && "out of memory");
    return p;
}

void SmallHeap::free_foreign(void* p, std::size_t n) noexcept { sdallocx(p, n, 0); }

std::size_t SmallHeap::usable_foreign(std::size_t n) noexcept { return nallocx(n, 0); }

#else

void* SmallHeap::allocate_foreign(std::size_t n) {
    void* p = std::malloc(n);
    KEEL_CHECK(p != nullptr && "out of memory");
    return p;
}

void SmallHeap::free_foreign(void* p, std::size_t) noexcept { std::free(p); }

// glibc: a header of 8 bytes, steps of 16.
std::size_t SmallHeap::usable_foreign(std::size_t n) noexcept { return ((n + 8 + 15) & ~std::size_t{15}) - 8; }

#endif

}  // namespace keel
