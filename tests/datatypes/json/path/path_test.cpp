// SPDX-License-Identifier: BSD-3-Clause
//
// Paths: syntax, results, locations and limits. tools/jsonpath_compliance.py covers RFC 9535 in more detail.
#include "datatypes/json/path/path.h"
#include "datatypes/json/path/budget.h"

#include <catch2/catch.hpp>

#include "datatypes/json/parser.h"
#include "datatypes/json/path/regex.h"
#include "datatypes/json/printer.h"

namespace keel::json {
namespace {

Result<std::string> try_path(Node root, Bytes text, Limits limits) {
    KEEL_TRY(const Path path, Path::parse(text, limits));
    if (path.is_projection()) return path.project(root);
    Matches matches;
    KEEL_TRY(path.select(root, matches));
    std::string values;
    for (const Match& match : matches) {
        Node located = root;
        for (const std::uint32_t index : matches.location(match)) located = located.at(index);
        if (located.address() != match.node.address()) FAIL("wrong location");
        values += (values.empty() ? "" : ",") + to_text(match.node);
    }
    return '[' + values + ']';
}

// Returns the results as a JSON array, or the error.
std::string run_path(Bytes document, Bytes path, Limits limits = Limits::client) {
    const Result<Value> root = parse(document);
    REQUIRE(root);
    const Result<std::string> result = try_path(root->node(), path, limits);
    return result ? *result : std::string{result.error().text()};
}

// Each line of the table is `path -> results`.
void check_paths(Bytes document, Bytes table) {
    constexpr Bytes kArrow = " -> ";
    while (!table.empty()) {
        table.remove_prefix(table.find_first_not_of(" \n"));
        const Bytes line = table.substr(0, table.find('\n'));
        table.remove_prefix(line.size());
        const std::size_t arrow = line.find(kArrow);
        CAPTURE(line);
        CHECK(run_path(document, line.substr(0, arrow)) == line.substr(arrow + kArrow.size()));
    }
}

std::string times(std::size_t count, Bytes text) {
    std::string out;
    while (count-- > 0) out += text;
    return out;
}

TEST_CASE("jsonpath: selectors and legacy paths") {
    check_paths(R"({"a":[10,11,12,13],"o":{"a":1,"x y":2},"a-b":3,"7":4,"é":5,"$ref":6,"a~b":7,"":8,"R&D":9})", R"(
        $.a[1] -> [11]
        $.a[-4] -> [10]
        $.a[-5] -> []
        $.a[4294967296] -> []
        $.o[0] -> []
        $.a.[0] -> [10]
        $.['o']["x y"] -> [2]
        $.a[3,0,3] -> [13,10,13]
        $.a[1:-1] -> [11,12]
        $.a[9:] -> []
        $.a[::-2] -> [13,11]
        $.a[::0] -> []
        $.a[1::9223372036854775807] -> [11]
        $..a -> [[10,11,12,13],1]
        $.o.* -> [1,2]
        $.a-b -> [3]
        $.7 -> [4]
        $.é -> [5]
        $['\u00e9'] -> [5]
        $ref -> [6]
        $.a~b -> [7]
        $[''] -> [8]
        $.R&D -> [9]
        o.a -> [1]
        .*.a -> [1]
        ['a'][-1] -> [13]
        ..[0] -> [10])");
}

TEST_CASE("jsonpath: filters") {
    check_paths(R"([{"i":0,"v":1},{"i":1,"v":2.0},{"i":2,"v":"ab"},{"i":3,"v":[1,2]},{"i":4},
                    {"i":5,"v":{"x":1,"y":true}},{"i":6,"v":[]}])",
                R"(
        $[?(@.v==2)].i -> [1]
        $[?@.v != 2].i -> [0,2,3,4,5,6]
        $[?@.v == @.w].i -> [4]
        $[?length(@.v) != 2].i -> [0,1,4,6]
        $[?@.v <= 2].i -> [0,1]
        $[?@.v > 'a'].i -> [2]
        $[?@.v >= $[3].v].i -> [3]
        $[?@.v >= [1,2]].i -> []
        $[?@.i == 0 || @.i > 2 && !@.v].i -> [0,4]
        $[?@.v.* == 1].i -> [3,5]
        $[?@.v.y == True].i -> [5]
        $[?@.v[?@ > 1]].i -> [3]
        $[?@.v == {'y':true,"x":1.0}].i -> [5]
        $[?@.i + @.v * 2 == 5].i -> [1]
        $[?@.v in ['ab',2]].i -> [1,2]
        $[?@.i nin $[3].v].i -> [0,3,4,5,6]
        $[?@.i in $[0,1].v].i -> [1,2]
        $[?@.v subsetof [1,3]].i -> [6]
        $[?@.v anyof [2,3]].i -> [3]
        $[?noneof(@.v, [2])].i -> [4,6]
        $[?@.v sizeof 2.5].i -> [2,3,5]
        $[?@.v empty true].i -> [6]
        $[?'x' in @.v~].i -> [5])");
    check_paths("[9007199254740993,18446744073709551615]", R"(
        $[?@ <= 9007199254740992.0] -> []
        $[?@ > 18446744073709551614] -> [18446744073709551615])");
}

TEST_CASE("jsonpath: regular expressions") {
    check_paths(R"(["ab","xAB 1","é","\r",1])", R"(
        $[?@ =~ "(?i)ab"] -> ["ab","xAB 1"]
        $[?@ =~ '(?<first>a)b'] -> ["ab"]
        $[?@ =~ $[0]] -> ["ab"]
        $[?@ =~ "\b\d"] -> ["xAB 1"]
        $[?@ =~ "^\\w+$"] -> ["ab","é"]
        $[?@ =~ "^[\\w-]{1,40}$"] -> ["ab","é"]
        $[?@ =~ "\\W"] -> ["xAB 1","\r"]
        $[?@ =~ "^.$"] -> ["é","\r"]
        $[?match(@, '.')] -> ["é"]
        $[?match(@, '\\P{Cn}')] -> ["é","\r"]
        $[?match(@, 'a|ab')] -> ["ab"]
        $[?search(@, '[[:digit:].]')] -> ["xAB 1"]
        $[?search(@, '(')] -> [])");
}

TEST_CASE("jsonpath: projections") {
    check_paths(R"({"n":7,"f":-1.5,"a":[1,5],"s":"né","o":{"xy":1},"min":-9223372036854775808})", R"(
        $.n - 2 - 1 -> [4]
        ($.n + 1) / 2 -> [4.0]
        2 * $.n % 4 -> [2]
        -$.n -> [-7]
        $.n+1 -> []
        $.n % 0 -> []
        $.n * 1e308 -> []
        $.min % -1 -> [0]
        abs($.min) -> []
        $.f.abs().ceiling() -> [2]
        floor($.f) -> [-2]
        $.s.length() -> [2]
        length($.s, 1) -> []
        concat($.s, '!') -> ["né!"]
        concat($.s, 1) -> []
        $.o~ -> ["xy"]
        $.o.keys().length() -> [1]
        count($.none) -> [0]
        value($.a.*) -> []
        $.a.last() - $.a.first() -> [4]
        index($.a, -1.9) -> [5]
        $.a.max() - $.a.min() -> [4.0]
        $.a[*].sum() -> [6.0]
        $.a.avg() -> [3.0]
        $.a.stddev() -> [2.0]
        $.*.sum() -> []
        $.a.append(null, $.a.*) -> [1,5,null,[1,5]]
        $.a.append($.none) -> [])");
    Matches matches;
    CHECK_FALSE(Path::parse("$.a + 1", Limits::client)->select(Node{}, matches));
}

TEST_CASE("jsonpath: invalid paths are refused") {
    for (const Bytes text : {"", "$.", "$..", "$[", "$[]", "$[0", "$['a]", "$[-]", "$.a b", "$[?@.a=1]", "$[?f(@)]",
                             "$.a + @", "(1)", "$.a.keys()~", "$.\xff", "$['\xc3']", "$[?@==1e999]", "$[?@==[1]"}) {
        CAPTURE(text);
        CHECK_FALSE(Path::parse(text, Limits::client));
        CHECK_FALSE(Path::parse(text, Limits::primary));
    }
    CHECK(run_path("1", "$.a[0}") == "ERR JSONPath syntax error at offset 5: expected ]");
}

TEST_CASE("jsonpath: only a primary may use undocumented syntax") {
    for (const Bytes text : {"$.a[00]", "$. a[0]", "$.a[?true]", "$.a[?@==01]", "$.b~.c", "$['\\q']"}) {
        constexpr Bytes kDocument = R"({"a":[1],"b~":{"c":1},"\\q":1})";
        CAPTURE(text);
        CHECK(run_path(kDocument, text).starts_with("ERR JSONPath syntax error"));
        CHECK(run_path(kDocument, text, Limits::primary) == "[1]");
    }
}

TEST_CASE("jsonpath: a path reports its form, its last name and its parents") {
    const Value root = *parse(R"({"a":[1],"b":2})");
    const std::pair<Bytes, Bytes> cases[] = {
        {"$", "root static"},           {"($)", "root static"},        {".", "legacy root static"},
        {"a.x", "legacy static x [1]"}, {"$.a[3]", "static [1]"},      {"$.a.['\\u0078']", "static x [1]"},
        {"$.*.x", "dynamic x [1] 2"},   {".b..x", "legacy dynamic 2"}, {"$.b['x','y']", "dynamic 2"},
    };
    for (const auto& [text, expected] : cases) {
        const Path path = *Path::parse(text, Limits::client);
        std::string found = path.is_legacy() ? "legacy " : "";
        if (path.is_root()) found += "root ";
        found += path.is_static() ? "static" : "dynamic";
        if (const auto name = path.last_name()) found += ' ' + std::string{*name};
        Matches parents;
        if (!path.is_root()) REQUIRE(path.select_parents(root.node(), parents));
        for (const Match& parent : parents) found += ' ' + to_text(parent.node);
        CHECK(found == expected);
    }
    for (const std::size_t depth : {kMaxSimpleSteps, kMaxSimpleSteps + 1}) {
        CHECK(run_path(times(depth, "[") + '1' + times(depth, "]"), '$' + times(depth, "[0]")) == "[1]");
    }
}

TEST_CASE("jsonpath: nesting is limited even for a primary") {
    constexpr std::size_t kLevels = 10'000;
    for (const Bytes level : {"(", "!", "-", "@[?", "abs(", "1 + "}) {
        for (const Limits limits : {Limits::client, Limits::primary}) {
            CHECK(run_path("1", "$[?" + times(kLevels, level), limits) == jsonpath::kPathTooDeep.text);
        }
    }
    CHECK(run_path("[1]", "$[?" + times(300, "@==0||") + "@==1]") == "[1]");
}

TEST_CASE("jsonpath: the other limits apply only to clients") {
    const std::string document = times(20, "[") + "\"a\"" + times(20, "]");
    const std::pair<std::string, Bytes> cases[] = {
        {"$." + times(jsonpath::kMaxPathBytes, "a"), jsonpath::kPathTooLong.text},
        {"$..*..*..*['" + times(60'000, "a") + "']", jsonpath::kTooMuchWork.text},
        {"$..[?@..[?@..['" + times(60'000, "a") + "']]]", jsonpath::kTooMuchWork.text},
        {"$..[?@ =~ '(abcdefg){999}']", jsonpath::kTooMuchWork.text},
        {"$[?!@" + times(3, "[" + times(46, "0,") + "0]") + "]", jsonpath::kTooManyMatches.text},
        {"$..[?@ =~ '" + times(jsonpath::kMaxPatternBytes + 1, "a") + "']", jsonpath::kRegexTooLarge.text},
    };
    for (const auto& [path, error] : cases) {
        CHECK(run_path(document, path) == error);
        CHECK(run_path(document, path, Limits::primary) == "[]");
    }
}

TEST_CASE("jsonpath: the limits grow with the document") {
    const Value root = *parse("[1,\"" + times(2 * jsonpath::kBytesPerStep, "x") + "\"]");
    constexpr std::size_t kWeight = 5;
    jsonpath::Budget budget{root.node(), Limits::client};
    CHECK(budget.allow_matches(jsonpath::kBaseMatches + kWeight));
    CHECK(budget.spend(jsonpath::kBaseSteps + kWeight * jsonpath::kStepsPerWeight));
    CHECK_FALSE(budget.spend(1));
    CHECK_FALSE(budget.allow_matches(jsonpath::kBaseMatches + kWeight + 1));
    CHECK(budget.status().error().is(jsonpath::kTooMuchWork));
}

}  // namespace
}  // namespace keel::json
