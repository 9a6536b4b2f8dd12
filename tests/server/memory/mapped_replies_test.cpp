// SPDX-License-Identifier: BSD-3-Clause
//
// The replies of shards bypass the allocator, and must still count for `memory-limit`.
#include <catch2/catch.hpp>
#include <string>

#include "datatypes/keyspace/lazy_free.h"
#include "protocol/base/mapped_count.h"
#include "protocol/base/memory_use.h"
#include "server/fanout/reply_buffer.h"

namespace keel {

TEST_CASE("the large reply of a shard counts as used memory until it is released") {
    constexpr std::size_t kParts = 100;
    LazyFree lazy_free{nullptr};
    const std::string part(40'000, 'x');
    const std::uint64_t mapped_before = mapped_bytes();
    {
        ReplyBuffer buffer{lazy_free};
        const std::uint64_t malloced_before = malloced_bytes();
        for (std::size_t i = 0; i < kParts; ++i) REQUIRE(buffer.append(part));
        CHECK(mapped_bytes() - mapped_before == kParts * part.size());
        if (allocator_name().starts_with("jemalloc"))
            CHECK(malloced_bytes() - malloced_before > (kParts - 1) * part.size());
    }
    CHECK(mapped_bytes() == mapped_before);
}

}  // namespace keel
