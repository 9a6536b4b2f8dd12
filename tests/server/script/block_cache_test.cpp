// SPDX-License-Identifier: BSD-3-Clause
#include "server/script/block_cache.h"

#include <catch2/catch.hpp>

#include <algorithm>
#include <cstring>
#include <vector>

#include "protocol/base/random.h"

using namespace keel;

TEST_CASE("block cache: blocks keep their bytes while others are resized and released") {
    struct Held {
        void* block = nullptr;
        std::size_t bytes = 0;
        char fill = 0;
    };
    script::BlockCache cache;
    Random random{11};
    std::vector<Held> all(5'000);
    for (int step = 0; step < 100'000; ++step) {
        Held& held = all[random.below(all.size())];
        const auto starts_with_fill = [&held](std::size_t bytes) {
            const char* const at = static_cast<const char*>(held.block);
            return std::all_of(at, at + bytes, [&held](char c) { return c == held.fill; });
        };
        if (held.block != nullptr && random.below(2) == 0) {
            REQUIRE(starts_with_fill(held.bytes));
            cache.release(held.block, held.bytes);
            held = {};
            continue;
        }
        const std::size_t bytes = 1 + random.below(2 * script::BlockCache::kMaxBlockBytes);
        held.block = cache.resize(held.block, held.bytes, bytes);
        REQUIRE(starts_with_fill(std::min(held.bytes, bytes)));
        held.bytes = bytes;
        held.fill = static_cast<char>(step);
        std::memset(held.block, held.fill, bytes);
    }
    for (const Held& held : all) {
        if (held.block != nullptr) cache.release(held.block, held.bytes);
    }
}

TEST_CASE("block cache: it keeps a bounded number of bytes") {
    constexpr std::size_t kBytes = 64;
    script::BlockCache cache;
    std::vector<void*> blocks(10'000);
    for (void*& block : blocks) block = cache.resize(nullptr, 0, kBytes);
    for (void* const block : blocks) cache.release(block, kBytes);
    blocks.clear();
    while (void* const block = cache.reuse(kBytes)) blocks.push_back(block);
    CHECK(blocks.size() * kBytes <= script::BlockCache::kMaxCachedBytes);
    CHECK(blocks.size() * kBytes >= script::BlockCache::kMaxCachedBytes / 2);
    for (void* const block : blocks) cache.release(block, kBytes);
    cache.trim();
    CHECK(cache.reuse(kBytes) == nullptr);
}
