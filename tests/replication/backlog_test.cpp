// SPDX-License-Identifier: BSD-3-Clause
#include "replication/backlog.h"

#include <catch2/catch.hpp>
#include <string>

#include "protocol/base/random.h"

namespace keel::repl {
namespace {

std::string read_backlog(const Backlog& backlog, std::uint64_t from) {
    std::string bytes;
    while (from + bytes.size() < backlog.end()) {
        const Backlog::Piece piece = backlog.piece(from + bytes.size(), 3000);
        bytes += piece.block->bytes().substr(piece.at, piece.size);
    }
    return bytes;
}

TEST_CASE("backlog: it keeps the end of a stream with shared blocks, in bounded memory") {
    constexpr std::size_t kSize = 20'000;
    Random random{60};
    Backlog backlog;
    backlog.begin(0, kSize);
    std::string stream;
    for (int i = 0; i < 2000; ++i) {
        const std::string bytes(1 + random.below(i % 7 == 0 ? 6000 : 60), static_cast<char>('a' + i % 26));
        const BlockPtr block{random.below(3) == 0 ? Block::copy_of(bytes, bytes.size()) : nullptr};
        backlog.append(bytes, block.get());
        stream += bytes;
        const std::size_t wanted = stream.size() - std::min(stream.size(), kSize);
        backlog.drop_before(wanted);
        REQUIRE(backlog.first() <= wanted);
        const std::size_t from = backlog.first() + random.below(stream.size() - backlog.first());
        REQUIRE(read_backlog(backlog, from) == stream.substr(from));
        REQUIRE(backlog.memory_bytes() >= stream.size() - backlog.first());
        REQUIRE(backlog.memory_bytes() < 2 * kSize);
    }
}

TEST_CASE("backlog: only the end of a huge argument stays") {
    const std::string value(std::size_t{8} << 20, 'x');
    const BlockPtr block{Block::copy_of(value, value.size())};
    Backlog backlog;
    backlog.begin(0, 1000);
    backlog.append(value, block.get());
    backlog.append("\r\n");
    backlog.drop_before(backlog.end() - 1000);
    backlog.shorten_first_argument(backlog.end() - 1000);
    CHECK_FALSE(block->shared());
    CHECK(read_backlog(backlog, backlog.first()) == value.substr(0, 998) + "\r\n");
}

}  // namespace
}  // namespace keel::repl
