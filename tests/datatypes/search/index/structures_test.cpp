// SPDX-License-Identifier: BSD-3-Clause
#include <catch2/catch.hpp>
#include <map>
#include <set>

#include "datatypes/search/index/dictionary.h"
#include "datatypes/search/index/number_index.h"
#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::search {

TEST_CASE("search postings: random changes and seeks agree with a set") {
    const DocId stride = GENERATE(1U, 1'000'003U);
    const std::uint32_t max_gap = GENERATE(1U, 1'000'000U);
    Random random{test_seed()};
    const auto draw = [&](std::uint32_t end) { return static_cast<std::uint32_t>(random.below(end)); };
    Postings postings;
    std::set<Occurrence> model;
    std::size_t bytes = 0;
    for (int round = 0; round < 3000; ++round) {
        const DocId doc = stride * draw(600);
        const std::size_t size = model.size();
        model.erase(model.lower_bound({doc, 0}), model.lower_bound({doc + 1, 0}));
        REQUIRE(postings.remove(doc, bytes) == (model.size() < size));
        for (std::uint32_t i = 0, place = 0, count = draw(round % 100 == 0 ? 900 : 4); i < count; ++i) {
            model.insert({doc, place += 1 + draw(max_gap)});
            REQUIRE(postings.add({doc, place}, bytes) == (i == 0));
        }
        Postings::Cursor cursor{postings};
        for (DocId from = stride * draw(300); from < stride * 600; from += stride * (5 + draw(300))) {
            std::vector<Occurrence> read;
            cursor.seek(from);
            cursor.read_until(from + 5 * stride, [&](Occurrence one) { read.push_back(one); });
            REQUIRE(std::equal(read.begin(), read.end(), model.lower_bound({from, 0}),
                               model.lower_bound({from + 5 * stride, 0})));
        }
    }
    for (DocId i = 0; i < 600; ++i) postings.remove(stride * i, bytes);
    CHECK(Postings::Cursor{postings}.doc() == kNoDoc);
    CHECK(bytes == 0);
}

TEST_CASE("search numbers: ranges agree with a set while the index grows and shrinks") {
    Random random{test_seed()};
    const std::uint64_t distinct = GENERATE(2U, 5000U);
    const auto draw = [&] { return static_cast<double>(random.below(distinct)); };
    NumberIndex index{true};
    std::map<DocId, std::vector<double>> model;
    for (int round = 0; round < 8000; ++round) {
        const auto doc = static_cast<DocId>(random.below(1000));
        model[doc].resize(round < 4000 ? random.below(round % 500 == 0 ? 900 : 4) : 0);
        std::ranges::generate(model[doc], draw);
        index.replace(doc, model[doc]).finish();
        if (round % 200 != 0) continue;
        const double min = draw();
        const double max = min + draw();
        std::set<std::pair<double, DocId>> expected;
        for (const auto& [id, values] : model) {
            for (const double value : values) {
                if (value >= min && value <= max) expected.emplace(value, id);
            }
        }
        index.ordered()
            .visit(min, max,
                   [&](double value, DocId id) {
                       REQUIRE(expected.erase({value, id}) == 1);
                   })
            .finish();
        REQUIRE(expected.empty());
    }
}

TEST_CASE("search names: ids are stable and are reused") {
    Random random{test_seed()};
    NameTable table;
    std::map<std::string, NameTable::Id> model;
    for (int round = 0; round < 30'000; ++round) {
        const std::uint64_t number = random.below(3000);
        const std::string name = std::string(number % 20, '\xFF') + std::to_string(number);
        const auto known = model.extract(name);
        REQUIRE(table.find(name) == (known ? std::optional{known.mapped()} : std::nullopt));
        if (known)
            table.remove(known.mapped());
        else
            model[name] = table.find_or_add(name);
    }
    for (const auto& [name, id] : model) REQUIRE(table.name(id) == name);
    CHECK(table.size() == model.size());
    CHECK(table.end() < 3000);
}

}  // namespace keel::search
