// SPDX-License-Identifier: BSD-3-Clause
//
// The last resort of `memory-limit`. When the allocator needs pages that no longer fit, they are mapped from an unlinked
// file. The kernel can write such pages out, so a command whose need was underestimated runs slowly,
// instead of getting the process killed.
//
// Invariants:
//   1. Only unused pages are given to the file, so no thread can lose a write.
//   2. No writable page of the file is shared with a forked child.
//      Nor is a page that a child may still read removed from the file.
//   3. Disk space is reserved before it is mapped, so a full disk cannot raise SIGBUS.
//
// Without jemalloc, and where the kernel does not overcommit, nothing overflows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace keel::overflow {

// Makes the calling thread's allocations overflow. register_thread_memory() calls it.
void watch_thread();

// Later files are created there instead of the current directory. The path is shorter than PATH_MAX.
void set_directory(std::string_view path) noexcept;
// Tries whether the file can be created and grow, which updates Figures::last_error.
void probe() noexcept;

// The allocator uses the file once Figures::taken_bytes would exceed this. Without a value, there is no limit.
void set_max_taken(std::optional<std::int64_t> bytes) noexcept;

// Whether an allocation beyond that can be expected to get pages of the file.
[[nodiscard]] bool is_available() noexcept;

struct Figures {
    std::uint64_t bytes = 0;         // in the file, and not in the process' anonymous memory
    std::uint64_t shared_bytes = 0;  // of those, what a write does not move into memory
    std::int64_t taken_bytes = 0;    // other pages that the allocator holds, resident or not, plus a constant
    std::uint64_t total_bytes = 0;   // that were ever given to a file
    std::uint64_t uses = 0;          // how often shared_bytes has risen from 0
    int last_error = 0;              // errno of the last attempt to use a file, or 0
};
[[nodiscard]] Figures figures() noexcept;
// Warns that this many bytes went to a file, unless they are 0.
void log_use(std::uint64_t bytes);

// Moves up to `max_bytes` back into memory, if everything in the file fits.
void bring_back(std::uint64_t max_bytes) noexcept;

// For a heap that returns the pages of a live allocation to the kernel by itself. Returns false if they stay.
[[nodiscard]] bool return_pages(void* address, std::size_t bytes) noexcept;
// It is about to use these pages again, and needs none of their contents.
void take_pages(void* address, std::size_t bytes) noexcept;
// It adds the returned pages again before it frees their allocation.
void count_pages(std::int64_t bytes) noexcept;

// fork(), or -1 with ENOMEM while the contents of the file do not fit in memory.
[[nodiscard]] int fork_process() noexcept;
// Such a child has ended.
void note_child_end() noexcept;

// Hold one during a direct read (O_DIRECT). It fills the physical pages, so bring_back() must not copy them meanwhile.
class DirectRead {
  public:
    DirectRead() noexcept;
    ~DirectRead();
    DirectRead(const DirectRead&) = delete;
    DirectRead& operator=(const DirectRead&) = delete;
};

}  // namespace keel::overflow
