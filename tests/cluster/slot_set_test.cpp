// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/slot_set.h"

#include <array>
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
