// SPDX-License-Identifier: BSD-3-Clause
//
// The B-tree of an array against a std::map, and its memory.
#include "datatypes/array/array.h"

#include <catch2/catch.hpp>
#include <map>
#include <string>

#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::array {
namespace {

using Pairs = std::vector<std::pair<Index, std::string>>;

void set_run(Array& array, Index start, std::size_t count, Index step, Bytes text) {
    Writer writer{array};
    for (std::size_t i = 0; i < count; ++i) writer.set(start + i * step, Element::of(text));
    writer.flush();
}

// Returns the memory that was left for another thread to free.
std::size_t erase_range(Array& array, Range range) {
    std::vector<Node> garbage;
    array.tree.erase(range, garbage);
    return Node{std::move(garbage)}.memory();
}

class ModelledArray {
  public:
    explicit ModelledArray(Index step) : step_(step) {}

    void set_random(std::size_t max_count) {
        Writer writer{array};
        const Range range = random_range(max_count);
        for (Index i = 0; i <= (range.high() - range.low()) / step_; ++i) {
            const Index index = range.is_descending() ? range.start - i * step_ : range.start + i * step_;
            writer.set(index, Element::of(model_[index] = random_text()));
        }
        writer.flush();
    }
    void erase_random(std::size_t max_count) {
        const Range range = random_range(max_count);
        erase_range(array, range);
        model_.erase(model_.lower_bound(range.low()), model_.upper_bound(range.high()));
    }
    void check(Range range) const {
        Pairs expected{model_.lower_bound(range.low()), model_.upper_bound(range.high())};
        if (range.is_descending()) std::ranges::reverse(expected);
        Pairs found;
        Digits digits{};
        for (Scan scan{array, range}; scan.next();) found.emplace_back(scan.index(), scan.element().as_text(digits));
        REQUIRE(found == expected);
        REQUIRE(array.count(range) == expected.size());
        REQUIRE(array.length() == (model_.empty() ? 0 : model_.rbegin()->first + 1));
        const std::optional<Element> element = array.find(range.start);
        REQUIRE(element.has_value() == model_.contains(range.start));
        if (element) REQUIRE(element->as_text(digits) == model_.at(range.start));
    }
    Range random_range(std::size_t max_count) {
        const Index start = random_.below(kPositions);
        const Range range{start * step_, std::min(start + random_.below(max_count), kPositions) * step_};
        return random_.below(2) == 0 ? range : range.reversed();
    }

    static constexpr Index kPositions = 4000;
    Array array;

  private:
    std::string random_text() {
        switch (random_.below(3)) {
            case 0: return integer_text(static_cast<std::int64_t>(random_.below(kMaxIndex)) >> random_.below(64));
            case 1: return std::string(random_.below(4), '0');
            default: return std::string(random_.below(kMaxPackedText + 30), static_cast<char>(random_.below(256)));
        }
    }

    const Index step_;
    Random random_{test_seed()};
    std::map<Index, std::string> model_;
};

TEST_CASE("array: random operations agree with a map") {
    const Index step = GENERATE(as<Index>{}, 1, 100, 100'000, kMaxIndex / ModelledArray::kPositions);
    CAPTURE(step, test_seed());
    ModelledArray modelled{step};
    std::size_t max_height = 0;
    for (int round = 0; round < 600; ++round) {
        const bool is_growing = round % 300 < 200;
        modelled.set_random(is_growing ? 60 : 1);
        modelled.erase_random(is_growing ? 2 : 200);
        if (round % 300 == 220) modelled.erase_random(ModelledArray::kPositions);
        modelled.check(round % 100 == 0 ? Range{} : modelled.random_range(40));
        max_height = std::max(max_height, modelled.array.tree.check_invariants());
    }
    CHECK(max_height == 3);
}

TEST_CASE("array: memory follows the elements present") {
    constexpr std::size_t kCount = 10'000;
    constexpr Bytes kText = "sixteen bytes...";
    Array array;
    SECTION("one element") {
        set_run(array, kMaxIndex, 1, 1, kText);
        CHECK(array.memory() <= 96);
    }
    SECTION("integers") {
        set_run(array, 0, kCount, 1, "1700000000000");
        CHECK(array.memory() < 9 * kCount);
    }
    SECTION("every hundredth index") {
        set_run(array, 0, kCount, 100, kText);
        CHECK(array.memory() < 25 * kCount);
    }
    SECTION("descending writes above a full leaf") {
        set_run(array, 0, kMaxLeafBytes / (kText.size() + sizeof(Slot)), 1, kText);
        for (Index index = kCount; index > 100; --index) set_run(array, index, 1, 1, kText);
        CHECK(array.memory() < 26 * kCount);
    }
    SECTION("after most elements were deleted") {
        set_run(array, 0, kCount, 1, kText);
        CHECK(array.memory() < 20 * kCount);
        for (Index index = 0; index < kCount; index += 100) erase_range(array, {index + 1, index + 99});
        CHECK(array.memory() < 32 * array.count());
    }
    SECTION("after the elements became shorter") {
        set_run(array, 0, kCount, 1, std::string(kMaxPackedText, 'x'));
        set_run(array, 0, kCount, 1, "1");
        CHECK(array.memory() < 5 * kCount);
    }
    array.tree.check_invariants();
}

TEST_CASE("array: a large deletion detaches its memory instead of freeing it") {
    Array array;
    set_run(array, 0, 10'000, 1, std::string(GENERATE(as<std::size_t>{}, kMaxPackedText, kMaxPackedText + 1), 'x'));
    const std::size_t before = array.memory();
    CHECK(erase_range(array, {1, 9998}) > before / 100 * 99);
    CHECK(array.count() == 2);
    CHECK(array.tree.check_invariants() == 1);
}

}  // namespace
}  // namespace keel::array
