// SPDX-License-Identifier: BSD-3-Clause
//
// The allocator of a Lua interpreter: malloc, with free lists of small blocks in front. A script allocates many strings
// and tables that the collector soon frees, and Lua passes the size of each block, so no lookup is needed.
//
// Not the small heap, because an interpreter may be destroyed on a background thread. Builds with sanitizers keep no
// block, so that they detect its use after free.
#pragma once

#include <array>
#include <cstddef>
#include <cstdlib>

#include "protocol/base/bytes.h"

namespace keel::script {

class BlockCache {
  public:
    static constexpr std::size_t kMaxBlockBytes = 256;
#if defined(KEEL_SANITIZED)
    static constexpr std::size_t kMaxCachedBytes = 0;
#else
    static constexpr std::size_t kMaxCachedBytes = std::size_t{256} * 1024;
#endif

    BlockCache() = default;
    BlockCache(const BlockCache&) = delete;
    BlockCache& operator=(const BlockCache&) = delete;
    ~BlockCache() { trim(); }

    // A cached block; null if there is none. `bytes` is not 0.
    [[nodiscard]] void* reuse(std::size_t bytes) noexcept {
        if (bytes > kMaxBlockBytes) return nullptr;
        void*& first = lists_[list_of(bytes)];
        void* const block = first;
        if (block == nullptr) return nullptr;
        first = load<void*>(block);
        __builtin_prefetch(first, 1);  // the collector may have freed it long ago
        cached_bytes_ -= rounded(bytes);
        return block;
    }

    // Like realloc(), where `old` is null or has `old_bytes`. `bytes` is not 0.
    [[nodiscard]] void* resize(void* old, std::size_t old_bytes, std::size_t bytes) noexcept {
        if (old != nullptr && rounded(old_bytes) == rounded(bytes)) return old;
        void* const block = old_bytes <= kMaxBlockBytes ? reuse(bytes) : nullptr;
        if (block == nullptr) return old == nullptr ? std::malloc(rounded(bytes)) : std::realloc(old, rounded(bytes));
        if (old != nullptr) {
            std::memcpy(block, old, old_bytes < bytes ? old_bytes : bytes);
            release(old, old_bytes);
        }
        return block;
    }

    void release(void* block, std::size_t bytes) noexcept {
        if (bytes > kMaxBlockBytes || cached_bytes_ + kMaxBlockBytes > kMaxCachedBytes) return std::free(block);
        void*& first = lists_[list_of(bytes)];
        store(block, first);
        first = block;
        cached_bytes_ += rounded(bytes);
    }

    // Frees the cached blocks.
    void trim() noexcept {
        for (void*& first : lists_) {
            while (void* const block = first) {
                first = load<void*>(block);
                std::free(block);
            }
        }
        cached_bytes_ = 0;
    }

  private:
    static constexpr std::size_t kStep = kMaxCachedBytes == 0 ? 1 : 16;
    static constexpr std::size_t list_of(std::size_t bytes) { return (bytes - 1) / kStep; }
    static constexpr std::size_t rounded(std::size_t bytes) { return (list_of(bytes) + 1) * kStep; }

    std::array<void*, kMaxBlockBytes / kStep> lists_{};  // linked through the first word of each block
    std::size_t cached_bytes_ = 0;
};

}  // namespace keel::script
