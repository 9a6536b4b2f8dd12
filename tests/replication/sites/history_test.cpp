// SPDX-License-Identifier: BSD-3-Clause
//
// The parts of the history at sizes that tests/sim/sites does not reach.
#include "replication/sites/history.h"

#include <catch2/catch.hpp>
#include <map>

#include "datatypes/encodings/used_memory.h"
#include "protocol/base/random.h"
#include "replication/sites/cell_history.h"

namespace keel::sites {

TEST_CASE("site increments: the sum and the stamps match a map, across blocks") {
    Random random{Catch::rngSeed()};
    Increments increments;
    std::multimap<Stamp, std::int64_t> model;
    std::array<Stamp, 3> clocks{{{1, 1}, {1, 2}, {1, 3}}};
    for (int round = 0; round < 20; ++round) {
        for (int i = 0; i < 2000; ++i) {
            Stamp& stamp = clocks[random.below(clocks.size())];
            stamp.time += random.below(3);
            increments.add(stamp, model.emplace(stamp, static_cast<std::int64_t>(random.next()))->second);
        }
        const Stamp limit{random.below(clocks[0].time), 2};
        increments.drop_through(limit);
        model.erase(model.begin(), model.upper_bound(limit));
        std::int64_t sum = 0;
        for (const auto& [stamp, delta] : model) sum = wrapping_sum(sum, delta);
        REQUIRE(increments.sum() == sum);
        REQUIRE(increments.first() == model.begin()->first);
        REQUIRE(increments.last() == model.rbegin()->first);
    }
    increments.drop_through(increments.last());
    CHECK(increments.empty());
}

TEST_CASE("site cell history: the oldest cells are dropped first, and later increments stay") {
    CellHistory history;
    history.update("a", [](auto& cell) { cell.put = {1, 1}; });
    history.update("c", [](auto& cell) { cell.put = {2, 1}; });
    history.update("b", [](auto& cell) { cell.put = {3, 1}; });
    history.update("b", [](auto& cell) { cell.increments.add({4, 1}, 10); });
    history.update("b", [](auto& cell) { cell.increments.add({6, 1}, 7); });
    history.update("a", [](auto& cell) { cell.put = {7, 1}; });
    std::string visited;
    const auto visit = [&visited](Bytes name, const CellHistory::Cell& /*cell*/) { visited += name; };
    CHECK(history.drop_through({5, 1}, 1, visit) == 1);
    CHECK(history.drop_through({5, 1}, 9, visit) == 1);
    CHECK(visited == "cb");
    CHECK(history.size() == 2);
    CHECK(history.find("b")->first() == Stamp{6, 1});
    CHECK(history.find("b")->increments.sum() == 7);
}

TEST_CASE("site cell history: it matches a map, as a list and with an index") {
    Random random{Catch::rngSeed()};
    const std::uint64_t names = GENERATE(3U, 8U, 9U, 40U);
    CellHistory history;
    std::map<std::string, Stamp> model;
    for (Time time = 1; time < 2000; ++time) {
        const std::string name = std::to_string(random.below(names));
        history.update(name, [&](auto& cell) { cell.put = model[name] = {time, 1}; });
        if (random.below(20) != 0) continue;
        const Stamp limit{time - random.below(std::min<Time>(time, names)), 1};
        const std::size_t dropped = std::erase_if(model, [&](const auto& one) { return one.second <= limit; });
        REQUIRE(history.drop_through(limit, names, [](Bytes /*name*/, const auto& /*cell*/) {}) == dropped);
        std::map<std::string, Stamp> cells;
        history.each([&](Bytes one, const auto& cell) { cells[std::string{one}] = cell.put; });
        REQUIRE(cells == model);
        for (const auto& [one, put] : model) REQUIRE(history.find(one)->put == put);
    }
}

TEST_CASE("site history: a large collection is pruned in steps") {
    const Time stable = GENERATE(Time{999}, Time{1000});
    History history;
    for (Time time = 1; time <= 1000; ++time)
        history.merge({time, 1}, {.type = CellType::set, .key = "k", .cell = std::to_string(time)}, nullptr);
    CHECK_FALSE(history.can_prune());
    history.set_stable(stable);
    int steps = 0;
    for (; history.can_prune(); ++steps) history.prune(100);
    CHECK(steps >= 10);
    CHECK(history.key_count() == 1000 - stable);
    CHECK(history.is_stable("k") == (stable == 1000));
    CHECK((history.memory_bytes() == 0) == (stable == 1000));
}

TEST_CASE("site history: the estimated memory is close to the allocated memory") {
    const auto [op, type, key_count, change_count] = GENERATE(Catch::Generators::table<Op, CellType, Time, Time>({
        {Op::put, CellType::string, 20'000, 20'000},
        {Op::add, CellType::string, 20'000, 20'000},
        {Op::add, CellType::string, 1, 200'000},
        {Op::put, CellType::set, 1, 20'000},
        {Op::put, CellType::set, 20'000, 20'000},
        {Op::add, CellType::hash, 2000, 20'000},
    }));
    CAPTURE(op, type, key_count);
    History history;
    register_thread_memory();
    const std::uint64_t before = used_memory();
    for (Time time = 1; time <= change_count; ++time) {
        const std::string key = "session:" + std::to_string(time % key_count);
        history.merge({time, 1}, {.op = op, .type = type, .key = key, .cell = std::to_string(time)}, nullptr);
    }
    CHECK(static_cast<double>(history.memory_bytes()) == Approx(used_memory() - before).epsilon(0.25));
}

}  // namespace keel::sites
