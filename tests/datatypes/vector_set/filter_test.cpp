// SPDX-License-Identifier: BSD-3-Clause
//
// FILTER expressions, and the fingerprints that spare parsing. tests/differential compares expressions with Redis.
#include <fmt/core.h>

#include <catch2/catch.hpp>

#include "datatypes/vector_set/element_filter.h"
#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::vector_set {
namespace {

bool filter_matches(Bytes expression, Bytes attributes) {
    const auto filter = Filter::parse(expression);
    REQUIRE(filter);
    return (*filter)->matches(attributes);
}

std::string filter_error(const std::string& expression) {
    const auto filter = Filter::parse(expression);
    return filter ? "" : std::string{filter.error().text()};
}

std::string repeated(const std::string& text, std::size_t times) {
    std::string all;
    while (times-- > 0) all += text;
    return all;
}

}  // namespace

TEST_CASE("vector filter: operators, conversions and missing fields") {
    constexpr Bytes kAttributes = R"({"o":{"n":"}"}, "n":5, "n":6, "s":"abc", "t":true, "u":null, "a":[1,"x",[2]],)"
                                  R"("q":"a\"b", "path":"C:\\temp", "city":"Z\u00fcrich \u20ac\ud83d\ude00", "cut":"x)";
    for (const Bytes expression :
         {".n == 5", "-.n == -5e0", ".n -1 == 4", "2**3**2 == 512", "1 + 7 % 4 * 2 == 7", "1 or 0 and 0", "not not .t",
          ".t == true", ".u == null", "' 5' == .n", "'x' in .a && '1' in .a", "'bc' in .s", ".n in ['5', 7,]",
          R"(.q == "a\"b")", R"(.path == 'C:\temp')", ".city == 'Z\u00fcrich \u20ac\U0001F600'"}) {
        INFO(expression);
        CHECK(filter_matches(expression, kAttributes));
    }
    for (const Bytes expression :
         {"1 or .none", "1 or .o", "1 or .cut", ".u == 0", "not 0 == 5", "2 in .a", ".s > 'a'", "0/0 in [1]", "''"}) {
        INFO(expression);
        CHECK_FALSE(filter_matches(expression, kAttributes));
    }
    CHECK_FALSE(filter_matches("1", ""));
}

TEST_CASE("vector filter: syntax errors and limits") {
    for (const char* const invalid :
         {"", "(1", "1)", "1 +", "1 1", "'a", "[1 2]", "[.a]", "1 = 1", "notx", ".a not in [1]", ".a.b"})
        CHECK_THAT(filter_error(invalid), Catch::StartsWith("ERR syntax error in FILTER expression near: "));
    CHECK(filter_matches(repeated("(1+", 128) + "1" + repeated(")", 128) + "== 129", "{}"));
    for (const char* const opening : {"(", "!", "- ", "2**"})
        CHECK(filter_error(repeated(opening, 100'000)) == "ERR FILTER expression has more than 128 levels of nesting");
    CHECK(filter_error("[" + repeated("1,", 70'000)) == "ERR FILTER expression has more than 65536 operands");
    std::string fields = "0";
    for (int i = 0; i <= 1024; ++i) fields += fmt::format("+.f{}", i);
    CHECK(filter_error(fields) == "ERR FILTER expression has more than 1024 fields");
}

TEST_CASE("vector filter: fingerprints give the results of parsing, after any changes") {
    Random random{test_seed()};
    Elements elements;
    hnsw::NodeId size = 0;
    for (std::uint64_t step = 1; step <= 4000 || size > 0; ++step) {
        std::string attributes = "{";
        for (auto fields = random.below(8); fields > 0; --fields)
            attributes += fmt::format(R"("f{}":{},)", random.below(2 + step / 300), random.below(4));
        if (size == 0 || (step <= 4000 && random.below(2) == 0))
            size += elements.add(std::to_string(step), attributes) ? 1 : 0;
        else if (random.below(2) == 0)
            elements.set_attributes(static_cast<hnsw::NodeId>(random.below(size)), attributes);
        else
            elements.remove(static_cast<hnsw::NodeId>(random.below(size--)));
        if (step % 100 != 0) continue;

        const std::string expression = fmt::format(".f{} < 2 * .f{}", random.below(3), random.below(2 + step / 300));
        const std::unique_ptr<Filter> plain = *Filter::parse(expression);
        ElementFilter cached{elements, *Filter::parse(expression)};
        std::vector<hnsw::NodeId> expected;
        std::vector<hnsw::NodeId> selected;
        for (hnsw::NodeId node = 0; node < size; ++node) {
            if (plain->matches(elements[node].attributes()))
                expected.push_back(elements.find(elements[node].name())->node);
        }
        for (hnsw::NodeId next = 0; next < size;) next = cached.select(next, size, selected);
        REQUIRE(selected == expected);
    }
    CHECK(elements.memory() < 1024);
}

TEST_CASE("vector filter: equal values are parsed once") {
    constexpr hnsw::NodeId kSize = 10'000;
    Elements elements;
    for (hnsw::NodeId i = 0; i < kSize; ++i)
        elements.add(std::to_string(i), fmt::format(R"({{"id":{},"kind":{}}})", i, i % 2));
    const auto effort_of = [&](Bytes expression) {
        ElementFilter filter{elements, *Filter::parse(expression)};
        std::vector<hnsw::NodeId> selected;
        for (hnsw::NodeId next = 0; next < kSize;) next = filter.select(next, kSize, selected);
        CHECK(selected.size() == kSize / 2);
        return filter.spent_ns();
    };
    CHECK(10 * effort_of(".kind % 2") < effort_of(".id % 2"));
}

}  // namespace keel::vector_set
