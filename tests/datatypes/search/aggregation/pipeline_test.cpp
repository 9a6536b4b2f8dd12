// SPDX-License-Identifier: BSD-3-Clause
//
// Plans and pipelines, on rows that need no index.
#include <fmt/format.h>

#include <fmt/ranges.h>

#include <catch2/catch.hpp>
#include <cmath>

#include "protocol/base/random.h"
#include "tests/datatypes/search/aggregation/table_source.h"
#include "tests/datatypes/search/expression/show_value.h"
#include "tests/support/seed.h"

namespace keel::search::aggregation {
namespace {

// "total: row; row", or the error.
std::string aggregate(Bytes clauses, TableSource& source, std::size_t max_rows = kAllRows) {
    const auto plan = plan_of(clauses);
    if (!plan) return std::string{plan.error().text()};
    Pipeline pipeline{*plan, source};
    std::vector<std::string> rows;
    while (!pipeline.has_ended()) {
        pipeline.pull(max_rows).finish();
        if (!pipeline.status()) return std::string{pipeline.status().error().text()};
        REQUIRE(pipeline.batch().size <= max_rows);
        for (std::size_t row = 0; row < pipeline.batch().size; ++row) {
            std::string& text = rows.emplace_back();
            for (const Property& output : plan->outputs)
                text += " " + show_value(pipeline.batch().columns[output.column][row]);
        }
    }
    return fmt::format("{}:{}", pipeline.total(), fmt::join(rows, ";"));
}

std::string aggregate(Bytes clauses, std::size_t rows = 6) {
    TableSource source{rows, sample_cell};
    return aggregate(clauses, source);
}

std::string reduce_all(Bytes reducer, std::size_t rows = 6) {
    return aggregate(fmt::format("GROUPBY 0 REDUCE {}", reducer), rows).substr(Bytes{"1: "}.size());
}

TEST_CASE("aggregation: clauses run in their order, and the total ignores LIMIT") {
    CHECK(aggregate("APPLY @n*2 AS n FILTER @n>2 LIMIT 1 2", 1000) == "998: 6; 8");
    CHECK(aggregate("LIMIT 1 2 SORTBY 2 @n DESC") == "6: 2; 1");
    CHECK(aggregate("SORTBY 2 @n DESC FILTER @n<50 LIMIT 0 2", 100) == "50: 49; 48");
    CHECK(aggregate("GROUPBY 1 @g LIMIT 0 0") == "2:");
    CHECK(aggregate("GROUPBY 1 @g REDUCE SUM 1 @n AS s GROUPBY 0 REDUCE MAX 1 @s") == "1: 9");
    CHECK(aggregate("GROUPBY 0 REDUCE COUNT 0 AS c SORTBY 1 @c", 0) == "0:");
    CHECK(aggregate("FILTER @n==$x PARAMS 2 x 3") == "1: 3");
}

TEST_CASE("aggregation: SORTBY returns ten rows unless something asks for more") {
    CHECK(aggregate("SORTBY 1 @n", 20) == "20: 0; 1; 2; 3; 4; 5; 6; 7; 8; 9");
    CHECK(aggregate("SORTBY 1 @n MAX 2", 20) == "20: 0; 1");
    CHECK(aggregate("SORTBY 1 @n LIMIT 18 9223372036854775807", 20) == "20: 18; 19");
    CHECK(aggregate("SORTBY 1 @n GROUPBY 0 REDUCE COUNT 0", 20) == "1: 20");
}

TEST_CASE("aggregation: rows that are dropped are not loaded") {
    TableSource source{1000, sample_cell};
    CHECK(aggregate("LOAD 1 @g SORTBY 2 @n DESC MAX 2", source) == "1000: b 999; a 998");
    CHECK(source.loaded_cells == 1002);
    source.loaded_cells = 0;
    CHECK(aggregate("FILTER @n>0 LIMIT 0 1 WITHOUTCOUNT", source) == "999: 1");
    CHECK(source.loaded_cells == 2);
}

TEST_CASE("aggregation: reducers") {
    CHECK(reduce_all("AVG 1 @n") == "2.5");
    CHECK(reduce_all("STDDEV 1 @n", 3) == "1");
    CHECK(reduce_all("MIN 1 @n REDUCE MAX 1 @g") == "0 b");
    CHECK(reduce_all("COUNT_DISTINCT 1 @g REDUCE COUNT_DISTINCTISH 1 @n") == "2 6");
    CHECK(std::stod(reduce_all("COUNT_DISTINCTISH 1 @n", 20'000)) == Approx(20'000).epsilon(0.03));
    CHECK(reduce_all("QUANTILE 2 @n 0 REDUCE QUANTILE 2 @n 0.07 REDUCE QUANTILE 2 @n 1", 10'000) == "0 699 9999");
    CHECK(reduce_all("FIRST_VALUE 1 @m REDUCE FIRST_VALUE 3 @n BY @m REDUCE FIRST_VALUE 4 @n BY @g DESC") ==
          "null 1 1");
    CHECK(reduce_all("RANDOM_SAMPLE 2 @n 9", 3) == "[0 1 2]");
    CHECK(reduce_all("RANDOM_SAMPLE 2 @n 5", 1000) != "[0 1 2 3 4]");
    CHECK(reduce_all("COLLECT 11 FIELDS 2 @n @m SORTBY 2 @n DESC LIMIT 1 2") == "[[n 4 m [4 5]] [n 3]]");
    CHECK(reduce_all("COLLECT 4 FIELDS 1 @g DISTINCT") == "[[g a] [g b]]");
}

TEST_CASE("aggregation: each item of a list is grouped and reduced") {
    CHECK(reduce_all("SUM 1 @m REDUCE TOLIST 1 @m", 3) == "8 [1 2 3]");
    CHECK(aggregate("GROUPBY 1 @m REDUCE TOLIST 1 @n", 3) == "4: null [0]; 1 [1]; 2 [1 2]; 3 [2]");
    CHECK(aggregate("LIMIT 1 1 APPLY split('x,y') AS s GROUPBY 2 @m @s") == "4: 1 x; 1 y; 2 x; 2 y");
}

TEST_CASE("aggregation: a sorted row is skipped if its document is deleted before it is read") {
    TableSource source{3, sample_cell};
    const auto plan = plan_of("SORTBY 2 @n DESC WITHCURSOR");
    Pipeline pipeline{*plan, source};
    pipeline.pull(1).finish();
    source.deleted.insert(1);
    pipeline.pull(2).finish();
    CHECK(pipeline.batch().matches == std::vector<MatchId>{0});
    CHECK(pipeline.has_ended());
}

Value draw_value(Random& random) {
    const double number = static_cast<double>(random.below(6000)) - 3000;
    switch (random.below(6)) {
        case 0: return Value::null();
        case 1: return Value{number * 0.0};
        case 2: return Value{std::copysign(number > 2000 ? std::nan("") : HUGE_VAL, number)};
        case 3: return Value{fmt::format("prefix{}", number)};
        default: return Value{number / 4};
    }
}

TEST_CASE("aggregation: sorting and grouping agree with the standard library") {
    Random random{test_seed()};
    std::vector<Value> values(20'000);
    for (Value& value : values) value = draw_value(random);
    TableSource source{values.size(), [&](MatchId row, const Input& input) {
                           return input.name == "g" ? values[row] : sample_cell(row, input);
                       }};
    const SortKey key{.is_descending = GENERATE(false, true)};
    const Bytes direction = key.is_descending ? "DESC" : "ASC";
    const auto less = [&](const Value& left, const Value& right) { return compare_by(key, left, right) < 0; };
    std::map<Value, std::vector<std::size_t>, decltype(less)> model{less};
    for (std::size_t row = 0; row < values.size(); ++row) model[values[row]].push_back(row);

    std::vector<std::string> sorted;
    std::vector<std::string> groups;
    for (const auto& [value, rows] : model) {
        groups.push_back(fmt::format("{} [{}]", show_value(value), fmt::join(rows, " ")));
        for (const std::size_t row : rows) sorted.push_back(fmt::format("{} {}", row, show_value(value)));
    }
    for (const std::size_t count : {20'000U, 17'000U, 5000U, 1U}) {  // the last two use the heap
        sorted.resize(count);
        const auto result = aggregate(fmt::format("LOAD 1 @n SORTBY 2 @g {} MAX {}", direction, count), source, 77);
        CHECK((result == fmt::format("20000: {}", fmt::join(sorted, "; "))));
    }
    const auto result =
        aggregate(fmt::format("GROUPBY 1 @g REDUCE TOLIST 1 @n SORTBY 2 @g {} MAX 20000", direction), source);
    CHECK((result == fmt::format("{}: {}", groups.size(), fmt::join(groups, "; "))));
}

TEST_CASE("aggregation: bad arguments are named") {
    CHECK(aggregate("SORTBY 1 @x") == "Property `x` not loaded nor in schema");
    CHECK(aggregate("GROUPBY 1 @g FILTER @n") == "Property `n` not loaded nor in pipeline");
    CHECK(aggregate("GROUPBY 1 @g REDUCE COUNT 0 AS g") == "Property `g` specified more than once");
    CHECK(aggregate("LIMIT 0 1 X") == "Unknown argument `X` at position 4");
    CHECK(aggregate("APPLY @g+1 AS x") == "Could not convert a value to a number in `+`");
    for (const Bytes clauses :
         {"LOAD 2 a", "LOAD 2 a AS", "GROUPBY 0 LOAD *", "REDUCE COUNT 0", "SORTBY 0", "LIMIT -1 1",
          "GROUPBY 0 REDUCE SUM 0", "GROUPBY 0 REDUCE QUANTILE 2 @n 2", "WITHCURSOR COUNT x"}) {
        CHECK_THAT(aggregate(clauses), Catch::StartsWith("Bad arguments for "));
    }
}

TEST_CASE("aggregation: a list that doubles in each clause reaches the memory limit") {
    std::string clauses;
    for (int i = 0; i < 60; ++i) clauses += "GROUPBY 0 REDUCE COLLECT 4 FIELDS 2 @n @n AS n ";
    CHECK(aggregate(clauses) == kAggregationTooLarge.text);
}

}  // namespace
}  // namespace keel::search::aggregation
