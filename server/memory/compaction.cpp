// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/compaction.h"

#include <algorithm>
#include <utility>

#include "datatypes/encodings/used_memory.h"
#include "datatypes/keyspace/namespaces.h"

namespace keel {

namespace {

constexpr std::uint64_t kOneMegabyte = std::uint64_t{1} << 20;
constexpr std::int64_t kRest = 9;  // times as long as a slice took
// Closing a hole of 100 kB among pages that are nine tenths full means to move nearly 1 MB: some milliseconds.
constexpr std::uint64_t kBytesPerUs = 10;
constexpr std::int64_t kMostOwedUs = 20'000;
constexpr std::int64_t kHurryUs = 1'000'000;

// Of our own heaps.
std::uint64_t heap_holes() {
    const std::uint64_t idle = idle_bytes(small_heap());
    return idle - std::min<std::uint64_t>(idle, small_heap().bytes_returned()) + idle_bytes(line_heap());
}

}  // namespace

// Asking malloc takes some tens of microseconds.
void Compaction::measure() {
    const AllocatorFigures malloc = allocator_figures();
    malloc_holes_ = malloc.active - std::min(malloc.active, malloc.allocated);
    kept_pages_ = malloc.dirty;
}

std::uint64_t Compaction::holes() const { return heap_holes() + malloc_holes_; }

bool Compaction::tight() const {
    const std::uint64_t limit = settings_.max_bytes;
    return limit != 0 && data_bytes_() + holes() > limit + limit / 24;
}

std::uint64_t Compaction::counted_holes() const {
    const std::uint64_t limit = settings_.max_bytes;
    const std::uint64_t borne = std::max(limit / 24, kBorneHoleBytes);
    if (left_holes_ <= borne) return 0;
    // Without enough keys to evict, commands would be refused below maxmemory.
    return std::min({left_holes_ - borne, limit / 8, evictable_bytes() / 2});
}

// Under the volatile policies, there may be no key to evict.
std::uint64_t Compaction::evictable_bytes() const {
    const Namespaces* const accounts = keyspace_.accounts();
    if (accounts == nullptr) return 0;
    const bool default_evicts = evictable_keys(settings_.policy) == EvictableKeys::all;
    std::uint64_t bytes = default_evicts ? accounts->bytes() : 0;
    for (const auto& space : accounts->named()) {
        const bool evicts = evictable_keys(space->policy()) == EvictableKeys::all;
        if (evicts && !default_evicts) bytes += space->bytes();
        if (!evicts && default_evicts) bytes -= std::min(bytes, space->bytes());
    }
    return bytes;
}

void Compaction::owe(std::uint64_t evicted_bytes) {
    const auto more = static_cast<std::int64_t>(std::min<std::uint64_t>(evicted_bytes / kBytesPerUs, kMostOwedUs));
    owed_us_ = std::min(owed_us_ + more, kMostOwedUs);
    if (left_holes_ > kBorneHoleBytes)
        max_counted_holes_ = std::min(max_counted_holes_ + evicted_bytes / 2, counted_holes());
}

void Compaction::look() {
    // A cache that is filled for the first time has evicted nothing yet, and its padding would take up the pool.
    const std::uint64_t data = settings_.max_bytes != 0 ? data_bytes_() : 0;
    const std::uint64_t growth = data - std::min(data, std::exchange(looked_data_bytes_, data));
    max_counted_holes_ = std::min(lasting_holes() + growth, counted_holes());
    if (running()) return;
    measure();
    const std::uint64_t now = holes();
    const std::uint64_t borne = 4 * kOneMegabyte + used_memory() / 10;
    left_holes_ = std::min(left_holes_, now);
    if (now > borne && now > left_holes_ + borne / 4) begin();
}

void Compaction::hurry() {
    const std::int64_t now_us = clock_.steady_us();
    const bool is_first = now_us >= hurry_until_us_;
    hurry_until_us_ = now_us + kHurryUs;
    give_back_pages();
    if (!is_first || running()) return;
    if (holes() > kOneMegabyte) begin();
}

void Compaction::begin() {
    measure();
    first_holes_ = holes();
    first_used_ = used_memory();
    compactor_.start();
}

// malloc keeps freed pages for about a second. That is much where large values come and go, and it does not count as
// used.
void Compaction::give_back_pages() {
    constexpr std::int64_t kEveryUs = 20'000;
    const std::uint64_t limit = settings_.max_bytes;
    if (!is_hurried() && (limit == 0 || used_memory() < limit - limit / 8)) return;
    const std::int64_t now_us = clock_.steady_us();
    if (now_us < next_pages_us_) return;
    next_pages_us_ = now_us + kEveryUs;
    measure();
    if (giving_back_ || kept_pages_ <= (is_hurried() ? kOneMegabyte / 4 : kOneMegabyte + limit / 64)) return;
    giving_back_ = true;
    background_.submit([] { static_cast<void>(purge_allocator()); }, [this] { giving_back_ = false; });
}

void Compaction::work(bool evicting) {
    if (is_hurried() && clock_.steady_us() >= hurry_until_us_) hurry_until_us_ = 0;
    give_back_pages();
    // While much is to be evicted, what would be moved now goes next.
    const std::uint64_t limit = settings_.max_bytes;
    if (evicting && !is_hurried() && data_bytes_() > limit + limit / 16) return;
    if (!running()) {
        if (!is_urgent()) return;
        const std::uint64_t now = holes();
        left_holes_ = std::min(left_holes_, now);
        if (now <= left_holes_ + kOneMegabyte) return;
        begin();
    }
    const std::int64_t started_us = clock_.steady_us();
    if (started_us < next_us_ && !is_urgent()) return;
    const bool more = compactor_.step(keyspace_.background_time.grant(slices::kCompactionUs));
    const std::int64_t ended_us = clock_.steady_us();
    owed_us_ = std::max<std::int64_t>(owed_us_ - (ended_us - started_us), 0);
    next_us_ = more && is_urgent()
                   ? 0
                   : ended_us + kRest * std::max<std::int64_t>(ended_us - started_us, slices::kCompactionUs);
    if (running()) return;
    measure();
    // What was deleted during the pass is for the next one.
    const bool much_deleted = used_memory() < first_used_ - first_used_ / 16;
    left_holes_ = much_deleted ? 0 : std::min(first_holes_, holes());
}

std::int64_t Compaction::wait_us() const { return std::max<std::int64_t>(next_us_ - clock_.steady_us(), 0); }

}  // namespace keel
