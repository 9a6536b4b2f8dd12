// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/memory_use.h"

#include <fmt/core.h>
#include <malloc.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <limits>
#include <mutex>

#include "protocol/base/mapped_count.h"
#include "protocol/base/overflow_file.h"
#include "protocol/base/sparse_memory.h"

#if defined(KEEL_JEMALLOC)
#include <jemalloc/jemalloc.h>
#endif
#if defined(KEEL_SANITIZED)
extern "C" std::size_t __sanitizer_get_current_allocated_bytes();  // GCC comes without the header that declares it
#endif

#if defined(KEEL_JEMALLOC)
// Read by jemalloc before main.
//
//     slab_sizes        a slab of 4096 or 8192 bytes, as blocks of streams and nodes of lists are, would hold one such
//                       region, and its record of 128 bytes would weigh 3 percent of it; of 32 pages it is lost in the sum.
//                       The smaller powers of two get slabs of about the size that their neighbours have
//     dirty_decay_ms    unused pages go back after about a second, not ten: a client's large buffers are used again at
//                       once or not at all
//     lg_extent_max_active_fit
//                       free pages are reused for an allocation of any size. By default, jemalloc does not split a free
//                       extent that is more than 64 times as large. Freed output chunks merge into such extents, so each
//                       new chunk would take fresh pages, faster than the old ones are returned
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf =
    "slab_sizes:512-512:4|1024-1024:4|2048-2048:4|4096-4096:32|8192-8192:32,"
    "dirty_decay_ms:1000,muzzy_decay_ms:0,lg_extent_max_active_fit:63";
}
#endif

namespace keel {

namespace {

#if defined(KEEL_JEMALLOC)
struct ThreadCounters {
    std::atomic<const std::uint64_t*> allocated{nullptr};  // null: nobody's
    const std::uint64_t* freed = nullptr;
    // Threads change their own counters with plain stores; torn they are not.
    [[nodiscard]] std::int64_t held(const std::uint64_t* of_allocated) const noexcept {
        const std::uint64_t gone = __atomic_load_n(freed, __ATOMIC_RELAXED);
        return static_cast<std::int64_t>(__atomic_load_n(of_allocated, __ATOMIC_RELAXED) - gone);
    }
};
constexpr std::size_t kMostThreads = 384;  // 256 for input and output, 64 query workers, and a few helpers
std::mutex g_registering;  // guards who has which place
std::array<ThreadCounters, kMostThreads> g_threads;
std::atomic<std::size_t> g_places{0};          // that were ever taken
std::atomic<std::int64_t> g_held_by_ended{0};  // allocated less freed by threads that have ended, plus mapped bytes

// The place of the thread that has this counter; null: a free one. Null if there is none.
ThreadCounters* place_of(const std::uint64_t* allocated) {
    for (std::size_t i = 0; i < g_places.load(std::memory_order_relaxed); ++i) {
        if (g_threads[i].allocated.load(std::memory_order_relaxed) == allocated) return &g_threads[i];
    }
    return nullptr;
}

template <typename T>
T control(const char* name) {
    T value{};
    std::size_t size = sizeof(value);
    mallctl(name, &value, &size, nullptr, 0);
    return value;
}
#endif

}  // namespace

void register_thread_memory() {
    overflow::watch_thread();
#if defined(KEEL_JEMALLOC)
    const auto allocated = control<std::uint64_t*>("thread.allocatedp");
    const auto freed = control<std::uint64_t*>("thread.deallocatedp");
    if (allocated == nullptr || freed == nullptr) return;
    const std::lock_guard lock(g_registering);
    if (place_of(allocated) != nullptr) return;
    ThreadCounters* place = place_of(nullptr);
    if (place == nullptr) {
        const std::size_t places = g_places.load(std::memory_order_relaxed);
        if (places == kMostThreads) return;
        place = &g_threads[places];
        g_places.store(places + 1, std::memory_order_relaxed);
    }
    place->freed = freed;
    place->allocated.store(allocated, std::memory_order_release);
#endif
}

void unregister_thread_memory() {
#if defined(KEEL_JEMALLOC)
    const auto allocated = control<std::uint64_t*>("thread.allocatedp");
    const std::lock_guard lock(g_registering);
    ThreadCounters* const place = allocated == nullptr ? nullptr : place_of(allocated);
    if (place == nullptr) return;
    g_held_by_ended.fetch_add(place->held(allocated), std::memory_order_relaxed);
    place->allocated.store(nullptr, std::memory_order_release);
#endif
}

namespace {
std::atomic<std::int64_t> g_mapped_bytes{0};
}  // namespace

std::uint64_t mapped_bytes() noexcept { return static_cast<std::uint64_t>(g_mapped_bytes.load()); }

void count_mapped_bytes(std::int64_t bytes) noexcept {
    g_mapped_bytes += bytes;
#if defined(KEEL_JEMALLOC)
    g_held_by_ended.fetch_add(bytes, std::memory_order_relaxed);
#endif
}

std::uint64_t malloced_bytes() noexcept {
#if defined(KEEL_JEMALLOC)
    std::int64_t held = g_held_by_ended.load(std::memory_order_relaxed);
    const std::size_t places = g_places.load(std::memory_order_relaxed);
    for (std::size_t i = 0; i < places; ++i) {
        const std::uint64_t* const allocated = g_threads[i].allocated.load(std::memory_order_acquire);
        if (allocated != nullptr) held += g_threads[i].held(allocated);
    }
    return held > 0 ? static_cast<std::uint64_t>(held) : 0;
#elif defined(KEEL_SANITIZED)
    return __sanitizer_get_current_allocated_bytes();
#else
    return mallinfo2().uordblks;
#endif
}

namespace {
std::atomic<std::uint64_t> g_max_malloced_bytes{std::numeric_limits<std::uint64_t>::max()};
std::atomic<std::uint64_t> g_reserve_end_bytes{std::numeric_limits<std::uint64_t>::max()};
}  // namespace

void set_max_malloced_bytes(std::uint64_t bytes, std::uint64_t reserve_end_bytes) noexcept {
    g_max_malloced_bytes.store(bytes, std::memory_order_relaxed);
    g_reserve_end_bytes.store(reserve_end_bytes, std::memory_order_relaxed);
}

std::uint64_t allocatable_with_reserve() noexcept {
    const std::uint64_t end_bytes = g_reserve_end_bytes.load(std::memory_order_relaxed);
    return end_bytes - std::min(end_bytes, malloced_bytes());
}

std::uint64_t allocatable_bytes() noexcept {
    const std::uint64_t max_bytes = g_max_malloced_bytes.load(std::memory_order_relaxed);
    return max_bytes - std::min(max_bytes, malloced_bytes());
}

std::uint64_t resident_bytes() noexcept {
    std::FILE* file = std::fopen("/proc/self/statm", "re");
    if (file == nullptr) return 0;
    unsigned long long total = 0;
    unsigned long long resident = 0;
    const int read = std::fscanf(file, "%llu %llu", &total, &resident);
    std::fclose(file);
    return read == 2 ? resident * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE)) : 0;
}

std::uint64_t machine_bytes() noexcept {
    struct sysinfo info {};
    return sysinfo(&info) == 0 ? std::uint64_t{info.totalram} * info.mem_unit : 0;
}

AllocatorFigures allocator_figures() {
#if defined(KEEL_JEMALLOC)
    std::uint64_t epoch = 1;
    std::size_t size = sizeof(epoch);
    mallctl("epoch", &epoch, &size, &epoch, size);
    AllocatorFigures out;
    out.allocated = control<std::size_t>("stats.allocated");
    out.active = control<std::size_t>("stats.active");
    out.resident = control<std::size_t>("stats.resident");
    const auto pages = [](const char* kind) {
        const auto count = control<std::size_t>(fmt::format("stats.arenas.{}.{}", MALLCTL_ARENAS_ALL, kind).c_str());
        return count * control<std::size_t>("arenas.page");
    };
    out.dirty = pages("pdirty");
    out.muzzy = pages("pmuzzy");
    return out;
#else
    return {};
#endif
}

std::string allocator_name() {
#if defined(KEEL_JEMALLOC)
    return fmt::format("jemalloc-{}.{}.{}", JEMALLOC_VERSION_MAJOR, JEMALLOC_VERSION_MINOR, JEMALLOC_VERSION_BUGFIX);
#else
    return "libc";
#endif
}

bool purge_in_background([[maybe_unused]] bool on) {
#if defined(KEEL_JEMALLOC)
    if (mallctl("background_thread", nullptr, nullptr, &on, sizeof(on)) != 0) return false;
    // Otherwise free() itself purges adjacent free extents once they reach this size, which takes a millisecond or more.
    // Allocations of that size have an arena of their own, and are still purged at once.
    std::size_t threshold = on ? std::numeric_limits<std::size_t>::max() : control<std::size_t>("opt.oversize_threshold");
    if (threshold != 0) mallctl("arena.0.oversize_threshold", nullptr, nullptr, &threshold, sizeof(threshold));
    return true;
#else
    return false;
#endif
}

bool purge_allocator() {
#if defined(KEEL_JEMALLOC)
    return mallctl(fmt::format("arena.{}.purge", MALLCTL_ARENAS_ALL).c_str(), nullptr, nullptr, nullptr, 0) == 0;
#else
    return malloc_trim(0) >= 0;
#endif
}

void purge_allocator_above(std::uint64_t bytes) {
    if (allocator_figures().dirty > bytes) static_cast<void>(purge_allocator());
}

#if defined(KEEL_JEMALLOC)

namespace {

// What jemalloc says of the slab that an allocation lies in; a large allocation is a slab of one region.
struct SlabUse {
    std::size_t free_regions = 0;
    std::size_t regions = 0;
    std::size_t bytes = 0;
};

SlabUse slab_use(const void* p) noexcept {
    struct Query {
        std::array<std::size_t, 4> mib{};
        std::size_t length = 4;
        bool known = mallctlnametomib("experimental.utilization.batch_query", mib.data(), &length) == 0;
    };
    static const Query query;
    SlabUse use;
    std::size_t size = sizeof(use);
    if (!query.known || mallctlbymib(query.mib.data(), query.length, &use, &size, &p, sizeof(p)) != 0) return {};
    return use;
}

bool is_sparse(const SlabUse& use) noexcept { return use.regions > 1 && use.free_regions * 16 > use.regions; }

// Returns the previous state.
bool set_thread_cache(bool is_enabled) noexcept {
    bool was_enabled = is_enabled;
    std::size_t size = sizeof(was_enabled);
    mallctl("thread.tcache.enabled", &was_enabled, &size, &is_enabled, sizeof(is_enabled));
    return was_enabled;
}

}  // namespace

bool is_sparse(const void* address) noexcept { return is_sparse(slab_use(address)); }

void* copy_if_sparse(const void* from, std::size_t bytes) noexcept {
    const SlabUse before = slab_use(from);
    if (!is_sparse(before)) return nullptr;
    // jemalloc fills one slab after the other. What it is at now may be thin, too, but will be full when it goes on.
    void* to = mallocx(bytes, MALLOCX_TCACHE_NONE);
    if (to == nullptr) return nullptr;
    const auto distance = std::abs(static_cast<const char*>(to) - static_cast<const char*>(from));
    if (static_cast<std::size_t>(distance) < before.bytes) {  // the same slab, most likely
        dallocx(to, MALLOCX_TCACHE_NONE);
        return nullptr;
    }
    return std::memcpy(to, from, bytes);
}

void free_moved(void* from, std::size_t) noexcept { dallocx(from, MALLOCX_TCACHE_NONE); }

#elif defined(KEEL_SANITIZED)

bool is_sparse(const void*) noexcept { return true; }

// Every allocation moves whenever it may, so that the sanitizer reports each pointer that still leads to the old place.
void* copy_if_sparse(const void* from, std::size_t bytes) noexcept {
    void* to = std::malloc(bytes);
    return to == nullptr ? nullptr : std::memcpy(to, from, bytes);
}

void free_moved(void* from, std::size_t) noexcept { std::free(from); }

#else

bool is_sparse(const void*) noexcept { return false; }
void* copy_if_sparse(const void*, std::size_t) noexcept { return nullptr; }
void free_moved(void* from, std::size_t) noexcept { std::free(from); }

#endif

#if !defined(KEEL_JEMALLOC)
namespace {
bool set_thread_cache(bool is_enabled) noexcept { return is_enabled; }
}  // namespace
#endif

DenseAllocations::DenseAllocations() noexcept : was_cached_(set_thread_cache(false)) {}
DenseAllocations::~DenseAllocations() { set_thread_cache(was_cached_); }

std::string allocator_report() {
    std::string out;
#if defined(KEEL_JEMALLOC)
    malloc_stats_print([](void* to, const char* text) { static_cast<std::string*>(to)->append(text); }, &out, nullptr);
#else
    out = "Stats not supported for the current allocator";
#endif
    return out;
}

#if defined(KEEL_JEMALLOC)

namespace {
Error allocator_error(int code) { return Error{fmt::format("ERR {}", std::strerror(code))}; }
}  // namespace

// A parameter's width is not told: the one that fits is accepted.
Result<std::int64_t> allocator_number(const std::string& name, std::optional<std::int64_t> value) {
    int code = EINVAL;
    for (const std::size_t width : {sizeof(std::int64_t), sizeof(std::int32_t), sizeof(bool)}) {
        std::int64_t old = 0;
        std::int64_t fresh = value.value_or(0);
        std::size_t size = width;
        code = mallctl(name.c_str(), &old, &size, value ? &fresh : nullptr, value ? width : 0);
        if (code == 0) return old;
        if (code != EINVAL) break;
    }
    return allocator_error(code);
}

Result<std::string> allocator_text(const std::string& name, std::optional<std::string> value) {
    const char* old = nullptr;
    std::size_t size = sizeof(old);
    const char* fresh = value ? value->c_str() : nullptr;
    const int code = mallctl(name.c_str(), &old, &size, value ? &fresh : nullptr, value ? sizeof(fresh) : 0);
    if (code != 0) return allocator_error(code);
    return std::string{old == nullptr ? "" : old};
}

Status allocator_act(const std::string& name) {
    const int code = mallctl(name.c_str(), nullptr, nullptr, nullptr, 0);
    if (code != 0) return allocator_error(code);
    return {};
}

#else

namespace {
constexpr ErrorText kNoParameters{"ERR The allocator of this build has no parameters"};
}

Result<std::int64_t> allocator_number(const std::string&, std::optional<std::int64_t>) { return kNoParameters; }
Result<std::string> allocator_text(const std::string&, std::optional<std::string>) { return kNoParameters; }
Status allocator_act(const std::string&) { return kNoParameters; }

#endif

}  // namespace keel
