// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/precomputation.h"

#include <fmt/core.h>
#include <catch2/catch.hpp>
#include <numeric>

#include "datatypes/core/sort_in_steps.h"
#include "datatypes/encodings/line_heap.h"
#include "datatypes/encodings/small_heap.h"
#include "tests/support/command_runner.h"

namespace keel {
namespace {

void fill_collections(test::CommandRunner& keel) {
    const std::string padding(100, 'x');
    for (int i = 0; i < 5000; ++i) {
        const std::string member = fmt::format("m{}", i);
        const std::string score = std::to_string(i * 7919 % 1009);
        keel.run({"SADD", "set", member});
        keel.run({"ZADD", "zset", score, member, score, "n" + member});
        keel.run({"HSET", "hash", member, "value"});
        keel.run({"RPUSH", "list", score + padding});
        keel.run({"XADD", "stream", "*", "field", padding});
        keel.run({"XADD", "stream", "*", "field", score});
    }
    keel("SADD few a b");
    keel("XGROUP CREATE stream g 0");
}

// Returns false if the computation has ended within so many steps.
bool abandon_after(test::CommandRunner& keel, Bytes command, int count) {
    const auto computation = keel.plan(command);
    REQUIRE(computation);
    Steps steps = computation->compute();
    while (count > 0 && steps.step()) --count;
    return count == 0;
}

TEST_CASE("precomputation: one that is abandoned after any step frees all its memory") {
    test::CommandRunner keel;
    fill_collections(keel);
    const auto heap_bytes = [] { return small_heap().bytes_used() + line_heap().bytes_used(); };
    const auto before = heap_bytes();
    for (const Bytes command :
         {"ZUNIONSTORE out 2 zset set", "ZDIFFSTORE out 2 zset set", "SUNIONSTORE out set few",
          "ZREMRANGEBYRANK zset 5 9000", "COPY zset out", "COPY set out", "COPY hash out", "COPY list out",
          "COPY stream out", "SORT set ALPHA STORE out", "SPOP set 4500", "ZPOPMAX zset 9000",
          "ZRANGESTORE out zset 0 -1", "LPOP list 5000", "XREADGROUP GROUP g c STREAMS stream >"}) {
        INFO(command);
        int steps = 0;
        for (; abandon_after(keel, command, steps); steps += 1 + steps / 24) REQUIRE(heap_bytes() == before);
        CHECK(steps > 8);
        CHECK(heap_bytes() == before);
    }
}

TEST_CASE("precomputation: a step makes a bounded number of lookups, however many inputs there are") {
    constexpr int kInputs = 200;
    constexpr int kMembers = 100;
    constexpr int kMaxLookupsPerStep = 1000;
    test::CommandRunner keel;
    std::string keys;
    for (int input = 0; input < kInputs; ++input) {
        keys += fmt::format(" s{}", input);
        for (int i = 0; i < kMembers; ++i) keel(fmt::format("SADD s{} m{}", input, i));
    }
    for (const std::string command :
         {"SINTERSTORE out", "SDIFFSTORE out", "ZINTERSTORE out 200", "ZDIFFSTORE out 200"}) {
        INFO(command);
        CHECK(abandon_after(keel, command + keys, kInputs * kMembers / kMaxLookupsPerStep));
    }
}

TEST_CASE("sort in steps: a window gets the items of a complete sort") {
    Random random{60};
    for (int round = 0; round < 60; ++round) {
        std::vector<std::uint64_t> items(1 + random.below(6000));
        const std::uint64_t distinct = std::uint64_t{1} << random.below(16);
        for (std::uint64_t& item : items) item = random.below(distinct);
        if (round % 5 == 0) std::iota(items.rbegin(), items.rend(), 0);
        std::vector<std::uint64_t> expected = items;
        std::ranges::sort(expected);
        const std::size_t first = round % 2 == 0 ? 0 : random.below(items.size());
        const std::size_t count = round % 4 == 0 ? items.size() : random.below(items.size() - first + 1);
        sort_in_steps(std::span{items}, first, count, std::less<>{}).finish();
        REQUIRE(std::ranges::equal(std::span{items}.subspan(first, count), std::span{expected}.subspan(first, count)));
        std::ranges::sort(items);
        REQUIRE(items == expected);
    }
}

}  // namespace
}  // namespace keel
