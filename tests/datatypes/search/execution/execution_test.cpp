// SPDX-License-Identifier: BSD-3-Clause
#include "tests/datatypes/search/search_runner.h"

namespace keel::test {

namespace {

constexpr int kSearchRows = 3000;

void add_search_rows(SearchRunner& keel) {
    keel("FT.CREATE i SCHEMA n NUMERIC t TEXT");
    for (int i = 0; i < kSearchRows; ++i) keel(fmt::format("HSET k{0} n {0} t 'word{0} common'", i));
}

}  // namespace

TEST_CASE("search execution: a sliced query returns one moment") {
    SearchRunner keel;
    add_search_rows(keel);
    const bool interrupts = GENERATE(false, true);
    SteppedSearch search{keel, {"word*", "SORTBY", GENERATE("n", "t"), "LIMIT", "0", "9999"}};
    // Each write keeps the set of values, but moves one to a new key.
    for (int i = 0; search.step(); ++i) {
        keel(fmt::format("RENAME k{} moved{}", kSearchRows - 1 - i, i));
        if (interrupts) REQUIRE(keel("FT.SEARCH i common LIMIT 0 0") == "*1\r\n:3000\r\n");
    }
    const std::string reply = search.finish();
    REQUIRE(reply.starts_with("*6001\r\n:3000\r\n"));
    for (int i = kSearchRows - 500; i < kSearchRows; ++i)
        REQUIRE(reply.find(fmt::format("word{} common", i)) != std::string::npos);
    CHECK(keel.catalog.counters.restarts > 0);
    CHECK(keel.commands.keyspace.views.retained_bytes == 0);
}

TEST_CASE("search execution: a later query waits for the writes that an earlier one has deferred") {
    SearchRunner keel;
    add_search_rows(keel);
    SteppedSearch earlier{keel, {"word*", "LIMIT", "0", "0"}};
    REQUIRE(earlier.step());
    keel("DEL k7");
    SteppedSearch later{keel, {"common", "LIMIT", "0", "0"}};
    CHECK((later.step() && later.execution.is_waiting()));
    CHECK(earlier.finish() == "*1\r\n:3000\r\n");
    CHECK(later.finish() == "*1\r\n:2999\r\n");
}

TEST_CASE("search execution: a timeout or a flush ends a query with an error") {
    SearchRunner keel;
    add_search_rows(keel);
    const std::int64_t limit_us = keel.commands.clock.steady_us() + 1000;
    SteppedSearch timed{keel, {"word*"}, {.fails_at_us = limit_us}};
    SteppedSearch truncated{keel, {"word*"}, {.truncates_at_us = limit_us}};
    SteppedSearch flushed{keel, {"word*"}};
    REQUIRE((timed.step() && truncated.step() && flushed.step()));
    keel.commands.advance_ms(1);
    CHECK(timed.finish() == "Timeout limit was reached");
    CHECK((truncated.finish().starts_with('*') && truncated.execution.is_partial()));
    keel("FLUSHALL");
    CHECK(flushed.finish() == "i: no such index");
}

TEST_CASE("search execution: a large expansion keeps the scores and positions of its terms") {
    SearchRunner keel;
    add_search_rows(keel);
    keel("HSET last t 'common word998 word999 word999'");
    CHECK(found_keys(keel, {"common word*", "INORDER"}) == Strings{"last"});
    SteppedSearch expanded{keel, {"word*", "INKEYS", "1", "last"}};
    SteppedSearch listed{keel, {"word998|word999", "INKEYS", "1", "last"}};
    CHECK(expanded.finish() == listed.finish());
    CHECK(expanded.page.hits.at(0).score == Approx(listed.page.hits.at(0).score));
}

TEST_CASE("search execution: the positions of a phrase count for its memory limit") {
    SearchRunner keel;
    std::string text;
    for (int i = 0; i < 20'000; ++i) text += "0 ";
    keel("FT.CREATE i SCHEMA t TEXT");
    keel.run({"HSET", "k", "t", text});
    CHECK(keel.run({"FT.SEARCH", "i", '"' + text.substr(0, 1000) + '"'}).starts_with("-ERR The query needs more"));
}

TEST_CASE("search execution: SORTABLE text is ordered by its lowercase form") {
    SearchRunner keel;
    keel("FT.CREATE i SCHEMA t TEXT SORTABLE");
    const Strings sorted{"прОчее", "ПРОЧЕЕ a", "прочее B", "прочее bc", "ПРОЧЕЕ É", "прочее ё", "Я"};
    for (auto text = sorted.rbegin(); text != sorted.rend(); ++text) keel.run({"HSET", *text, "t", *text});
    CHECK(found_keys(keel, {"*", "SORTBY", "t"}) == sorted);
}

TEST_CASE("search execution: a writer of large documents does not starve a query") {
    SearchRunner keel;
    keel("FT.CREATE i SCHEMA t TEXT");
    std::string text;
    for (int i = 0; i < 1000; ++i) text += fmt::format("a_rather_long_word{} ", i);
    SteppedSearch search{keel, {"*", "NOCONTENT"}};
    int writes = 0;
    do {
        REQUIRE(++writes < 200);
        keel.run({"HSET", std::to_string(writes % 20), "t", text + std::to_string(writes)});
    } while (search.step());
    CHECK(search.finish().starts_with('*'));
}

TEST_CASE("search execution: phrases, slop, stems and synonyms") {
    SearchRunner keel;
    keel("FT.CREATE i SCHEMA a TEXT b TEXT NOSTEM");
    keel("HSET near a 'red and shoes'");
    keel("HSET far a 'shoes very dark red'");
    keel("HSET split a red b shoes");
    CHECK(found_keys(keel, {"\"red and shoes\""}) == Strings{"near"});
    CHECK(found_keys(keel, {"@a:(red shoes)", "SLOP", "1"}) == Strings{"near"});
    CHECK(found_keys(keel, {"shoes red", "SLOP", "2", "INORDER"}) == Strings{"far"});
    CHECK(found_keys(keel, {"shoe"}) == Strings{"near", "far"});
    CHECK(found_keys(keel, {"shoe", "VERBATIM"}).empty());
    keel("FT.SYNUPDATE i g dark Black");
    CHECK(keel("FT.SEARCH i 'black shoe' HIGHLIGHT TAGS [ ]").ends_with("[shoes] very [dark] red\r\n"));
}

TEST_CASE("search execution: the formula of each scorer") {
    SearchRunner keel;
    keel("FT.CREATE i SCORE 0.5 PAYLOAD_FIELD p SCHEMA t TEXT");
    keel("HSET a t 'cats cats dog dog dog' p c");
    keel("HSET b t dog");
    const double bm25 = 0.5 * std::log(2) * 2 * 2.2 / (2 + 1.2 * (0.25 + 0.75 * 5 / 3));
    const std::pair<Bytes, double> expected[] = {
        {"BM25STD", 2 * bm25}, {"BM25STD.STEM", bm25}, {"BM25STD.NORM", 1}, {"BM25STD.TANH", std::tanh(bm25 / 2)},
        {"TFIDF", 4.0 / 3},    {"TFIDF.DOCNORM", 0.8}, {"BM25", 4 / 4.4},   {"DISMAX", 2},
        {"DOCSCORE", 0.5},     {"HAMMING", 1.0 / 3}};
    for (const auto& [scorer, score] : expected) {
        INFO(scorer);
        SteppedSearch search{keel, {"cats", "SCORER", scorer, "PAYLOAD", "`"}};
        search.finish();
        CHECK(search.page.hits.at(0).score == Approx(score));
    }
}

}  // namespace keel::test
