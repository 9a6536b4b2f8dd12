// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/spliced_bytes.h"

#include <catch2/catch.hpp>

#include "protocol/base/random.h"

namespace keel {
namespace {

TEST_CASE("spliced bytes: they equal a string that is edited alike") {
    Random random{60};
    SplicedBytes spliced;
    std::string model;
    std::vector<std::size_t> boundaries{0};
    for (int i = 0; i < 3000; ++i) {
        const std::string bytes(1 + random.below(9), static_cast<char>('a' + i % 26));
        const std::size_t kept = 1 + random.below(boundaries.size());
        const std::size_t at = boundaries[kept - 1];
        const std::uint64_t edit = random.below(8);
        if (edit == 0) {
            spliced.truncate(at);
            model.resize(at);
        } else if (edit == 1) {
            spliced.insert(at, bytes);
            model.insert(at, bytes);
        } else {
            edit % 2 == 0 ? spliced.append(*BlockPtr{Block::copy_of(bytes, bytes.size())})
                          : void(spliced.text() += bytes);
            model += bytes;
        }
        if (edit <= 1) boundaries.resize(kept);
        boundaries.push_back(model.size());
        std::string joined;
        SplicedBytes{spliced}.each_piece([&joined](Bytes piece, Block*) { joined += piece; });
        REQUIRE(joined == model);
        REQUIRE(spliced.size() == model.size());
    }
}

TEST_CASE("spliced bytes: a shared block counts for the buffers once, and only when they alone own it") {
    BlockPtr value{Block::copy_of(std::string(kMinSplicedBytes, 'x'), kMinSplicedBytes)};
    const std::size_t block_bytes = BufferedBlock::memory_of(*value);
    SplicedBytes aof;
    SplicedBytes backlog;
    const auto counted = [&] {
        return aof.memory_bytes() + backlog.memory_bytes() - BufferedBlock::overcounted_bytes();
    };
    aof.append(*value);
    backlog.append(*value);
    CHECK(counted() == 0);
    aof.clear(0);
    aof.append(*value);
    SECTION("the value is deleted first") {
        value.reset();
        CHECK(counted() == block_bytes);
        aof.clear(0);
        CHECK(counted() == block_bytes);
    }
    SECTION("the buffers drop it first") {
        aof.clear(0);
        backlog.clear(0);
        CHECK_FALSE(value->shared());
    }
    backlog.clear(0);
    CHECK(counted() == 0);
}

}  // namespace
}  // namespace keel
