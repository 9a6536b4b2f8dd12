// SPDX-License-Identifier: BSD-3-Clause
//
// Payloads, and aggregations that are divided between shards and a coordinator.
#include <fmt/core.h>
#include <catch2/catch.hpp>

#include "datatypes/search/distributed/row_parts.h"
#include "datatypes/search/distributed/split_plan.h"
#include "tests/datatypes/search/aggregation/table_source.h"
#include "tests/datatypes/search/expression/show_value.h"
#include "tests/datatypes/search/parsing/sample_schema.h"

namespace keel::search::aggregation {

namespace {

std::string take_bytes(OutputBuffer& buffer) {
    std::string text;
    for (iovec piece{}; buffer.gather(&piece, 1) == 1; buffer.consume(piece.iov_len))
        text.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
    return text;
}

// The cells and then the total; nothing after an error.
std::vector<std::string> cells_of(const Plan& plan, Source& source) {
    Pipeline pipeline{plan, source};
    std::vector<std::string> cells;
    while (!pipeline.has_ended()) {
        pipeline.pull(kAllRows).finish();
        if (!pipeline.status()) return {};
        for (std::size_t row = 0; row < pipeline.batch().size; ++row) {
            for (const Property& output : plan.outputs)
                cells.push_back(show_value(pipeline.batch().columns[output.column][row]));
        }
    }
    cells.push_back(std::to_string(pipeline.total()));
    return cells;
}

// The shards have consecutive rows of sample_cell().
struct DividedTable {
    DividedTable(Bytes clauses, std::initializer_list<MatchId> sizes) : plan(*plan_of(clauses)) {
        const Plan half = plan_for_shard(plan);
        for (const MatchId size : sizes) {
            TableSource source{size,
                               [this](MatchId row, const Input& input) { return sample_cell(rows + row, input); }};
            Pipeline pipeline{half, source};
            PartOutput out{2};
            Status status;
            write_row_part(half, pipeline, out, status).finish();
            REQUIRE(status.has_value());
            parts.push_back({storage.emplace_back(take_bytes(out.head)), storage.emplace_back(take_bytes(out.rows))});
            rows += size;
        }
    }

    [[nodiscard]] std::vector<std::string> merge() const {
        const Plan half = plan_for_coordinator(plan);
        const auto source = read_row_parts(half, parts);
        return source ? cells_of(half, **source) : std::vector<std::string>{};
    }

    Plan plan;
    MatchId rows = 0;
    std::deque<std::string> storage;
    std::vector<Part> parts;
};

TEST_CASE("distributed search: shards send little, and the result is that of one server") {
    const Bytes clauses =
        GENERATE(as<Bytes>{}, "LOAD 1 @m FILTER @n>30 LIMIT 5 20", "LOAD 1 @m SORTBY 1 @g LIMIT 15 10",
                 "LIMIT 0 0 GROUPBY 1 @g", "GROUPBY 0 REDUCE COUNT_DISTINCTISH 1 @n",
                 "GROUPBY 1 @g REDUCE COUNT 0 REDUCE STDDEV 1 @m REDUCE FIRST_VALUE 4 @m BY @n DESC");
    CAPTURE(clauses);
    const DividedTable table{clauses, {40, 0, 3000, 600}};
    TableSource whole{table.rows, sample_cell};
    CHECK(table.merge() == cells_of(table.plan, whole));
    CHECK(table.parts[2].rows.size() <= 2 * table.parts[3].rows.size());
}

TEST_CASE("distributed search: a random sample weighs the shards by their rows") {
    const DividedTable table{"GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @n 500 AS s GROUPBY 1 @s FILTER @s<500", {500, 4500}};
    CHECK(std::stoi(table.merge().back()) == Approx(50).margin(45));  // 7 standard deviations
}

TEST_CASE("distributed search: truncated rows and foreign states are errors") {
    DividedTable table{"LOAD 3 @n @g @m", {3, 3}};
    while (!table.parts[0].rows.empty()) {
        table.parts[0].rows.remove_suffix(1);
        CHECK(table.merge().empty());
    }
    DividedTable strings{"GROUPBY 0 REDUCE MIN 1 @g", {3}};
    for (const Bytes reducer : {"AVG 1 @n", "FIRST_VALUE 1 @n", "COUNT_DISTINCTISH 1 @n", "RANDOM_SAMPLE 2 @n 1"}) {
        strings.plan = *plan_of(fmt::format("GROUPBY 0 REDUCE {}", reducer));
        CHECK(strings.merge().empty());
    }
}

TEST_CASE("distributed search: a truncated payload is refused") {
    const std::string encoded = QueryPayload{"index", UINT64_MAX, 2, INT64_MAX, -5, ""}.encode();
    const Result<QueryPayload> payload = QueryPayload::decode(encoded);
    REQUIRE(payload.has_value());
    CHECK(payload->digest == UINT64_MAX);
    CHECK(payload->truncates_in_us == 0);
    for (std::size_t size = 0; size < encoded.size(); ++size)
        CHECK_FALSE(QueryPayload::decode(Bytes{encoded}.substr(0, size)).has_value());
}

TEST_CASE("distributed search: statistics are collected only if they can change the reply") {
    const auto needs_statistics = [](Bytes text, ScoreUse use) {
        const QueryOptions options{.dialect = 2};
        return ScoredQuery{*parse_query(text, sample_schema(), options), options, use}.needs_statistics(
            sample_schema());
    };
    CHECK(needs_statistics("word", ScoreUse::order));
    CHECK(needs_statistics("@g:{x|y}", ScoreUse::order));
    CHECK(needs_statistics("*", ScoreUse::value));
    CHECK_FALSE(needs_statistics("word", ScoreUse::none));
    CHECK_FALSE(needs_statistics("@g:{x} @n:[1 2]", ScoreUse::order));
    CHECK_FALSE(needs_statistics("-word @n:[1 2]", ScoreUse::value));
}

}  // namespace

}  // namespace keel::search::aggregation
