// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/slot_set.h"

#include <algorithm>
#include <array>
#include <bitset>
#include <catch2/catch.hpp>
#include <set>
#include <string>

#include "protocol/base/random.h"

namespace {

using namespace keel;
using cluster::SlotSet;

std::string ranges_of(const SlotSet& slots) {
    std::string out;
    slots.each_range(
        [&](unsigned first, unsigned last) { out += std::to_string(first) + "-" + std::to_string(last) + " "; });
    return out;
}

}  // namespace

TEST_CASE("slot set: the same as a std::set") {
    Random random{3};
    SlotSet slots;
    std::set<unsigned> model;
    for (int i = 0; i < 20'000; ++i) {
        const auto slot = static_cast<unsigned>(random.below(kSlotCount));
        if (random.below(3) == 0) {
            slots.clear(slot);
            model.erase(slot);
        } else {
            slots.set(slot);
            model.insert(slot);
        }
    }
    CHECK(slots.count() == model.size());
    std::set<unsigned> seen;
    slots.each([&](unsigned slot) { seen.insert(slot); });
    CHECK(seen == model);
}

TEST_CASE("slot set: ranges reach the first and the last slot") {
    SlotSet slots;
    CHECK(slots.empty());
    CHECK(ranges_of(slots).empty());
    for (const unsigned slot : {0U, 1U, 2U, 63U, 64U, 100U, 16382U, 16383U}) slots.set(slot);
    CHECK(ranges_of(slots) == "0-2 63-64 100-100 16382-16383 ");
    SlotSet all;
    for (unsigned slot = 0; slot < kSlotCount; ++slot) all.set(slot);
    CHECK(ranges_of(all) == "0-16383 ");
}

TEST_CASE("slot set: on the wire, bit s % 8 of byte s / 8 stands for slot s") {
    SlotSet slots;
    slots.set(0);
    slots.set(15);
    std::array<char, SlotSet::kBytes> bytes{};
    slots.write(bytes.data());
    CHECK(bytes[0] == 1);
    CHECK(bytes[1] == static_cast<char>(0x80));
    SlotSet again;
    again.read(bytes.data());
    CHECK(again == slots);
}

TEST_CASE("slot set: ranges agree with single slots") {
    Random random{5};
    for (int round = 0; round < 300; ++round) {
        SlotSet slots;
        SlotSet model;
        std::string expected;
        for (auto first = static_cast<unsigned>(random.below(70)); first < kSlotCount;) {
            const unsigned last = std::min(first + static_cast<unsigned>(random.below(200)), kSlotCount - 1);
            slots.set_range(first, last);
            for (unsigned slot = first; slot <= last; ++slot) model.set(slot);
            expected += std::to_string(first) + "-" + std::to_string(last) + " ";
            first = last + 2 + static_cast<unsigned>(random.below(200));
        }
        REQUIRE(slots == model);
        REQUIRE(ranges_of(slots) == expected);
    }
}

TEST_CASE("slot set: operations on full, partial and empty blocks agree with a std::bitset") {
    using Model = std::bitset<kSlotCount>;
    Random random{7};
    const auto near_border = [&] {
        const std::uint64_t step = random.below(2) == 0 ? 64 : 2048;
        return static_cast<unsigned>((random.below(kSlotCount) * step + random.below(3) - 1) % kSlotCount);
    };
    const auto require_same = [](const SlotSet& slots, const Model& model) {
        Model visited;
        slots.each([&](unsigned slot) { visited.set(slot); });
        Model tested;
        for (unsigned slot = 0; slot < kSlotCount; ++slot) tested[slot] = slots.test(slot);
        REQUIRE((visited == model && tested == model));
        REQUIRE(slots.count() == model.count());
        REQUIRE(slots.empty() == model.none());
        std::array<char, SlotSet::kBytes> bytes{};
        slots.write(bytes.data());
        SlotSet again;
        again.set_range(100, 9000);
        again.read(bytes.data());
        REQUIRE(again == slots);  // invariant 2
    };
    std::array<SlotSet, 2> sets;
    std::array<Model, 2> models;
    for (std::size_t round = 0; round < 200; ++round) {
        const auto [first, last] = std::minmax({near_border(), near_border()});
        const bool adds = random.below(2) == 0;
        if (adds) sets[round % 2].set_range(first, last);
        for (unsigned slot = first; slot <= last; ++slot) {
            if (!adds) sets[round % 2].clear(slot);
            models[round % 2][slot] = adds;
        }
        require_same(sets[round % 2], models[round % 2]);
        require_same(sets[0].with(sets[1]), models[0] | models[1]);
        require_same(sets[0].within(sets[1]), models[0] & models[1]);
        require_same(sets[0].without(sets[1]), models[0] & ~models[1]);
        REQUIRE(sets[0].intersects(sets[1]) == (models[0] & models[1]).any());
    }
}
