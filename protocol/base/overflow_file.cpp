// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/overflow_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <string>

#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/overflow_ranges.h"

#if defined(KEEL_JEMALLOC)
#include <jemalloc/jemalloc.h>
#endif

namespace keel::overflow {

namespace {

using State = OverflowRange::State;

// A range can add two mappings, and Linux allows 65,530 by default.
constexpr std::size_t kMaxRanges = 24'576;
constexpr std::uint64_t kFileStepBytes = std::uint64_t{4} << 20;
constexpr int kPopulateWrite = 23;  // MADV_POPULATE_WRITE, since Linux 5.14
constexpr std::int64_t kNoLimit = INT64_MAX;

// Anonymous memory that the allocator has taken and not returned, with the sealed ranges. Only its changes have a meaning.
constinit std::atomic<std::int64_t> g_taken_bytes{0};
constinit std::atomic<std::int64_t> g_max_taken_bytes{kNoLimit};
constinit std::atomic<std::uint64_t> g_file_bytes{0};
constinit std::atomic<std::uint64_t> g_shared_bytes{0};
constinit std::atomic<std::uint64_t> g_total_bytes{0};
constinit std::atomic<std::uint64_t> g_uses{0};
constinit std::atomic<int> g_last_error{0};
constinit std::atomic<int> g_direct_reads{0};

// The lock is taken within the allocator, so nothing may allocate or fork while holding it.
constinit std::mutex g_lock;
constinit OverflowRanges<kMaxRanges> g_ranges;
constinit struct {
    int descriptor = -1;  // open while there are ranges
    std::uint64_t used_bytes = 0;
    std::uint64_t reserved_bytes = 0;
    int children = 0;
    bool is_forking = false;
    bool is_child = false;  // which does not know the ranges that it has inherited
} g_file;
constinit std::array<char, PATH_MAX> g_directory{'.'};

void* pointer_to(std::uintptr_t address) {
    return reinterpret_cast<void*>(address);  // NOLINT(performance-no-int-to-ptr)
}

bool map_anonymous(std::uintptr_t begin, std::uint64_t bytes) {
    constexpr int kFlags = MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
    return ::mmap(pointer_to(begin), bytes, PROT_READ | PROT_WRITE, kFlags, -1, 0) != MAP_FAILED;
}

bool map_file(const OverflowRange& range, int flags) {
    return ::mmap(pointer_to(range.begin), range.bytes(), PROT_READ | PROT_WRITE, MAP_FIXED | flags, g_file.descriptor,
                  static_cast<off_t>(range.offset)) != MAP_FAILED;
}

bool is_shared(const OverflowRange& range) { return range.state == State::shared; }

void close_file_if_unused() {
    if (g_file.descriptor < 0 || !g_ranges.all().empty()) return;
    ::close(g_file.descriptor);
    g_file.descriptor = -1;
}

// These return an errno, or 0.
int open_file() {
    constexpr std::string_view kName = "/temp-overflow-XXXXXX";
    static constinit std::array<char, PATH_MAX + kName.size()> name{};
    char* const end = std::ranges::copy(std::string_view{g_directory.data()}, name.data()).out;
    *std::ranges::copy(kName, end).out = '\0';
    g_file.descriptor = ::mkostemp(name.data(), O_CLOEXEC);
    if (g_file.descriptor < 0) return errno;
    ::unlink(name.data());
    g_file.used_bytes = g_file.reserved_bytes = 0;
    return 0;
}

// The file takes at most half of the free space, because the AOF needs it too.
int reserve(std::uint64_t bytes) {
    if (g_file.used_bytes + bytes <= g_file.reserved_bytes) return 0;
    const std::uint64_t more = std::max(g_file.used_bytes + bytes - g_file.reserved_bytes, kFileStepBytes);
    struct statfs disk {};
    if (::fstatfs(g_file.descriptor, &disk) != 0) return errno;
    if (disk.f_type == TMPFS_MAGIC || disk.f_type == RAMFS_MAGIC) return EOPNOTSUPP;
    if (disk.f_bavail * static_cast<std::uint64_t>(disk.f_bsize) < g_file_bytes + 2 * more) return ENOSPC;
    if (::fallocate(g_file.descriptor, 0, static_cast<off_t>(g_file.reserved_bytes), static_cast<off_t>(more)) != 0)
        return errno;
    g_file.reserved_bytes += more;
    return 0;
}

int add_range(std::uintptr_t begin, std::uint64_t bytes) {
    if (g_ranges.is_full()) return ENOMEM;
    if (const int error = g_file.descriptor < 0 ? open_file() : 0) return error;
    if (const int error = reserve(bytes)) return error;
    const OverflowRange range{begin, begin + bytes, g_file.used_bytes};
    if (!map_file(range, MAP_SHARED)) {
        const int error = errno;
        // Some failures leave the addresses unmapped.
        KEEL_CHECK(::msync(pointer_to(begin), bytes, MS_ASYNC) == 0 || map_anonymous(begin, bytes));
        return error;
    }
    // Reading ahead would fill the little memory that is left with pages that nobody needs yet.
    ::madvise(pointer_to(begin), bytes, MADV_RANDOM);
    g_ranges.add(range);
    if (g_shared_bytes.fetch_add(bytes) == 0) ++g_uses;
    g_file.used_bytes += bytes;
    g_file_bytes += bytes;
    g_total_bytes += bytes;
    return 0;
}

// The pages must be unused. malloc() must not change errno when it succeeds.
[[gnu::cold]] bool move_to_file(void* address, std::uint64_t bytes) {
    const auto begin = reinterpret_cast<std::uintptr_t>(address);
    const std::lock_guard lock{g_lock};
    if (g_file.is_forking || !g_ranges.overlapping(begin, begin + bytes).empty()) return false;
    const int saved_errno = errno;
    const int error = add_range(begin, bytes);
    g_last_error = error;
    if (error != 0) close_file_if_unused();
    errno = saved_errno;
    return error == 0;
}

bool exceeds_room(std::uint64_t bytes) {
    return g_taken_bytes.load(std::memory_order_relaxed) + static_cast<std::int64_t>(bytes) >
           g_max_taken_bytes.load(std::memory_order_relaxed);
}

// A private mapping of the same pages has the same contents, and replaces the shared one atomically.
bool seal() {
    if (g_shared_bytes == 0) return true;
    if (exceeds_room(g_shared_bytes)) return false;
    for (OverflowRange& range : g_ranges.all()) {
        if (!is_shared(range)) continue;
        if (!map_file(range, MAP_PRIVATE | MAP_NORESERVE)) return false;
        range.state = State::sealed;
        g_shared_bytes -= range.bytes();
        count_pages(static_cast<std::int64_t>(range.bytes()));
    }
    return true;
}

// The parent goes on allocating, and learns late what its child has taken.
void become_child() {
    std::construct_at(&g_lock);  // a thread that the child does not have may have held it
    g_ranges.clear();
    g_file = {.is_child = true};
    g_file_bytes = g_shared_bytes = g_total_bytes = 0;
    if (g_max_taken_bytes != kNoLimit) set_max_taken(g_taken_bytes + (g_max_taken_bytes - g_taken_bytes) / 4);
}

// Returns how many of the bytes were shared, or nothing if the pages stay as they are.
[[gnu::cold]] std::optional<std::uint64_t> remove_ranges(std::uintptr_t begin, std::uintptr_t end) {
    const std::lock_guard lock{g_lock};
    const std::span<const OverflowRange> found = g_ranges.overlapping(begin, end);
    if (found.empty()) return 0;
    if (!g_ranges.can_remove(begin, end) || !map_anonymous(begin, end - begin)) return std::nullopt;
    std::uint64_t bytes = 0;
    for (const OverflowRange& range : found) {
        const OverflowRange part = range.clipped(begin, end);
        g_file_bytes -= part.state == State::resident ? 0 : part.bytes();
        bytes += is_shared(part) ? part.bytes() : 0;
        if (!is_shared(part) && (g_file.children != 0 || g_file.is_forking)) continue;  // invariant 2
        ::fallocate(g_file.descriptor, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(part.offset),
                    static_cast<off_t>(part.bytes()));
    }
    g_ranges.remove(begin, end);
    g_shared_bytes -= bytes;
    close_file_if_unused();
    return bytes;
}

// Returns true if the pages now read as zeros, which those of a file would not after madvise() alone.
bool decommit_pages(void* address, std::uint64_t bytes) {
    if (::madvise(address, bytes, MADV_DONTNEED) != 0 || g_file.is_child) return false;
    const auto begin = reinterpret_cast<std::uintptr_t>(address);
    const std::optional<std::uint64_t> from_file = g_total_bytes == 0 ? 0 : remove_ranges(begin, begin + bytes);
    if (from_file) count_pages(-static_cast<std::int64_t>(bytes - *from_file));
    return from_file.has_value();
}

#if defined(KEEL_JEMALLOC)

// By default, jemalloc calls no hook when it uses retained addresses again. It does if they are reported as decommitted.
// Its hooks return true for a failure.
class Hooks {
  public:
    Hooks() {
        bool retains = false;
        if (!read("opt.retain", retains) || !retains || !read("arena.0.extent_hooks", defaults_) || !overcommits())
            return;
        hooks_ = {.alloc = allocate,
                  .dalloc = nullptr,
                  .destroy = defaults_->destroy,
                  .commit = commit,
                  .decommit = decommit,
                  .purge_lazy = nullptr,
                  .purge_forced = nullptr,
                  .split = defaults_->split,
                  .merge = merge};
        install(0);
        // The arena for huge allocations has its special settings only if such an allocation creates it.
        std::size_t huge_bytes = 0;
        unsigned huge_arena = 0;
        if (!read("opt.oversize_threshold", huge_bytes) || huge_bytes == 0 || !read("opt.narenas", huge_arena)) return;
        void* const huge = mallocx(huge_bytes, 0);
        install(huge_arena);
        if (huge != nullptr) dallocx(huge, 0);
    }

    void install_for_thread() {
        unsigned arena = 0;
        if (hooks_.alloc != nullptr && read("thread.arena", arena)) install(arena);
    }

  private:
    template <typename T>
    static bool read(const char* name, T& value) {
        std::size_t size = sizeof(T);  // NOLINT(bugprone-sizeof-expression): some values are pointers
        return mallctl(name, &value, &size, nullptr, 0) == 0;
    }

    // Otherwise jemalloc decommits by itself, and an allocation fails before the machine runs out of memory.
    static bool overcommits() {
        const int descriptor = ::open("/proc/sys/vm/overcommit_memory", O_RDONLY | O_CLOEXEC);
        char mode = 0;
        const bool is_known = descriptor >= 0 && ::read(descriptor, &mode, 1) == 1;
        if (descriptor >= 0) ::close(descriptor);
        return is_known && mode != '2';
    }

    void install(unsigned arena) {
        extent_hooks_t* hooks = &hooks_;
        const std::string name = "arena." + std::to_string(arena) + ".extent_hooks";
        mallctl(name.c_str(), nullptr, nullptr, &hooks, sizeof(void*));
    }

    static void* allocate(extent_hooks_t* /*hooks*/, void* wanted, std::size_t bytes, std::size_t alignment,
                          bool* is_zeroed, bool* is_committed, unsigned arena) {
        bool commits = true;
        void* const address = defaults_->alloc(defaults_, wanted, bytes, alignment, is_zeroed, &commits, arena);
        if (address != nullptr && *is_committed) take_pages(address, bytes);
        return address;
    }
    static bool commit(extent_hooks_t* /*hooks*/, void* address, std::size_t /*size*/, std::size_t offset,
                       std::size_t bytes, unsigned /*arena*/) {
        take_pages(static_cast<char*>(address) + offset, bytes);
        return false;
    }
    static bool decommit(extent_hooks_t* /*hooks*/, void* address, std::size_t /*size*/, std::size_t offset,
                         std::size_t bytes, unsigned /*arena*/) {
        return !decommit_pages(static_cast<char*>(address) + offset, bytes);
    }
    // The default also allows every merge of mapped memory. But in a thread that has only freed so far, it allocates the
    // thread's cache, and deadlocks on the mutex that its caller holds.
    static bool merge(extent_hooks_t* /*hooks*/, void* /*first*/, std::size_t /*first_bytes*/, void* /*second*/,
                      std::size_t /*second_bytes*/, bool /*is_committed*/, unsigned /*arena*/) {
        return false;
    }

    static inline extent_hooks_t* defaults_ = nullptr;
    extent_hooks_t hooks_{};
};

#endif

}  // namespace

void watch_thread() {
#if defined(KEEL_JEMALLOC)
    static Hooks hooks;
    hooks.install_for_thread();
#endif
}

void set_directory(std::string_view path) noexcept {
    KEEL_CHECK(path.size() < g_directory.size());
    const std::lock_guard lock{g_lock};
    g_directory[path.copy(g_directory.data(), path.size())] = '\0';
}

void probe() noexcept {
    const std::lock_guard lock{g_lock};
    const int error = g_file.descriptor < 0 ? open_file() : 0;
    g_last_error = error != 0 ? error : reserve(1);
    close_file_if_unused();
}

bool is_available() noexcept { return g_max_taken_bytes != kNoLimit && g_last_error == 0; }

void set_max_taken([[maybe_unused]] std::optional<std::int64_t> bytes) noexcept {
#if defined(KEEL_JEMALLOC)
    g_max_taken_bytes = bytes.value_or(kNoLimit);
#endif
}

Figures figures() noexcept {
    return {g_file_bytes, g_shared_bytes, g_taken_bytes, g_total_bytes, g_uses, g_last_error};
}

void log_use(std::uint64_t bytes) {
    if (bytes == 0) return;
    log_warning(
        "{} did not fit in memory-limit and went to an overflow file, which is slow. SLOWLOG GET may show the cause",
        human_bytes(bytes));
}

void bring_back(std::uint64_t max_bytes) noexcept {
    if (g_file_bytes == 0) return;
    const std::lock_guard lock{g_lock};
    // A read that begins after the seal copies its pages first.
    if (!seal() || g_direct_reads != 0 || exceeds_room(0)) return;
    while (max_bytes != 0) {
        const auto next = std::ranges::find(g_ranges.all(), State::sealed, &OverflowRange::state);
        if (next == g_ranges.all().end()) return;
        OverflowRange part = next->clipped(0, next->begin + max_bytes);
        if (g_ranges.is_full() && part.end != next->end) return;
        // An older kernel leaves the pages in the page cache until they are written.
        ::madvise(pointer_to(part.begin), part.bytes(), kPopulateWrite);
        part.state = State::resident;
        g_ranges.remove(part.begin, part.end);
        g_ranges.add(part);
        g_file_bytes -= part.bytes();
        max_bytes -= part.bytes();
    }
}

void take_pages(void* address, std::size_t bytes) noexcept {
    if (!exceeds_room(bytes) || !move_to_file(address, bytes)) count_pages(static_cast<std::int64_t>(bytes));
}

// Pages that stayed mapped from the file could not overflow again.
bool return_pages(void* address, std::size_t bytes) noexcept {
    if (!g_file.is_child) return decommit_pages(address, bytes);
    count_pages(-static_cast<std::int64_t>(bytes));
    return ::madvise(address, bytes, MADV_DONTNEED) == 0;
}

void count_pages(std::int64_t bytes) noexcept { g_taken_bytes.fetch_add(bytes, std::memory_order_relaxed); }

int fork_process() noexcept {
    {
        const std::lock_guard lock{g_lock};
        if (!seal()) {
            errno = ENOMEM;
            return -1;
        }
        g_file.is_forking = true;
    }
    const int child = ::fork();
    if (child == 0) {
        become_child();
    } else {
        const std::lock_guard lock{g_lock};
        g_file.is_forking = false;
        g_file.children += child > 0 ? 1 : 0;
    }
    return child;
}

void note_child_end() noexcept {
    const std::lock_guard lock{g_lock};
    --g_file.children;
}

DirectRead::DirectRead() noexcept { ++g_direct_reads; }
DirectRead::~DirectRead() { --g_direct_reads; }

}  // namespace keel::overflow
