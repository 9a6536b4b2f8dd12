// SPDX-License-Identifier: BSD-3-Clause
//
// The V* commands on small sets, and the loader.
#include "tests/support/sketch_checks.h"

namespace keel::test::sketches {
namespace {

// An element of one dimension on level 0, in node version 0.
void append_vector_element(Parts& parts, std::int64_t id, const std::vector<std::int64_t>& links) {
    const auto count = static_cast<std::int64_t>(links.size());
    parts.insert(parts.end(), {"e" + std::to_string(id), std::string{"\x7f"}, 5 + count, id, 0, count, 8});
    parts.insert(parts.end(), links.begin(), links.end());
    parts.emplace_back(0x3F8000003F800000);
}

}  // namespace

TEST_CASE("vector set: elements are added, updated, listed and removed") {
    CommandRunner keel;
    check_exchanges(keel, {
                              {"VADD k VALUES 2 3 0 a NOQUANT SETATTR '{\"n\":1}'", ":1", "vadd k"},
                              {"VADD k VALUES 2 0 2 b NOQUANT CAS", ":1", "vadd k"},
                              {"VADD k VALUES 2 5 0 c NOQUANT", ":1", "vadd k"},
                              {"VADD k VALUES 2 -4 0 a NOQUANT", ":0", "vadd k"},
                              {"VADD k VALUES 2 0 8 b NOQUANT", ":0", "vadd k"},
                              {"VEMB k b", "0 8"},
                              {"VSIM k ELE c WITHSCORES WITHATTRIBS", "c 1 nil b 0.5 nil a 0 {\"n\":1}"},
                              {"VSIM k VALUES 2 -1 0 EPSILON 0.5", "a b"},
                              {"VSIM k ELE c COUNT 1 FILTER .n", "a"},
                              {"VSETATTR k b '{\"n\":2}'", ":1", "vsetattr k"},
                              {"VSIM k ELE c COUNT 1 FILTER .n TRUTH", "b"},
                              {"VRANGE k (a + 1", "b"},
                              {"VRANGE k [c [a", ""},
                              {"VRANDMEMBER k 9", "a b c"},
                              {"VREM k a", ":1", "vrem k"},
                              {"VREM k a", ":0"},
                              {"VSETATTR k a {}", ":0"},
                              {"VREM k b", ":1", "vrem k"},
                              {"VRANDMEMBER k -2", "c c"},
                              {"VADD r REDUCE 2 VALUES 4 1 0 1 0 a NOQUANT", ":1", "vadd r"},
                              {"VDIM r", ":2"},
                              {"VSIM r VALUES 4 0 1 0 1 EPSILON 0.4", ""},
                          });
    keel("VREM k c");
    CHECK(keel("EXISTS k") == ":0\r\n");
}

TEST_CASE("vector set: bad input changes nothing") {
    DumpRunner keel;
    keel("VADD k VALUES 2 1 2 a");
    const std::string before = keel.dump("k");
    const char* const not_finite = "-ERR invalid vector specification: its values and its length must be finite";
    check_exchanges(keel,
                    {
                        {"VADD k VALUES 1 1 a", "-ERR Vector dimension mismatch - got 1 but set has 2"},
                        {"VADD k VALUES 2 1 nan a", "-ERR invalid vector specification"},
                        {"VADD k VALUES 2 1 inf a SETATTR x", not_finite},
                        {"VADD k VALUES 2 3e38 3e38 a", not_finite},
                        {"VADD new FP32 \xff\xff\xff\xff a", not_finite},
                        {"VSIM k VALUES 2 1e39 0", not_finite},
                        {"VADD k VALUES 2 1 1 a BIN", "-ERR asked quantization mismatch with existing vector set"},
                        {"VADD new VALUES 9223372036854775807 1 a", "-ERR invalid vector specification"},
                        {"VADD new VALUES 1 1 a M 4097", "-ERR invalid M"},
                    });
    CHECK_THAT(keel("VADD new REDUCE 5000 FP32 " + std::string(20'000, 'A') + " a"),
               Catch::StartsWith("-ERR REDUCE is limited"));
    CHECK(keel("VRANDMEMBER k -9223372036854775808").front() == '-');
    CHECK(keel("EXISTS new") == ":0\r\n");
    CHECK(keel.dump("k") == before);
}

TEST_CASE("vector set: the loader checks the header, the elements and the links") {
    constexpr std::int64_t kLargeId = std::int64_t{1} << 40;
    Parts parts{1, 3, 4 * 256 + 1, 0};
    append_vector_element(parts, 1, {kLargeId, 7});  // parts 4 to 13
    append_vector_element(parts, kLargeId, {1});     // 14 to 22
    append_vector_element(parts, 7, {1});
    DumpRunner keel;
    check_loader(keel, "vectorset", parts,
                 {{0, 0},  {0, 2},    {1, 2},  {1, 4},  {2, 4 * 256 + 3}, {2, 1},  {3, 1},       {3, 2},
                  {3, 4},  {4, "e7"}, {6, 2},  {7, 7},  {8, 1},           {8, 17}, {8, 2 << 24}, {9, 1},
                  {9, -1}, {11, 1},   {11, 7}, {11, 0}, {17, 1},          {21, 7}});
    CHECK(flatten(keel("VLINKS k e1")) == "e1099511627776 e7");
}

TEST_CASE("vector set: links beyond the limit of a node are replaced") {
    Parts parts{1, 13, 4 * 256 + 1, 0};
    append_vector_element(parts, 1, {2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13});
    for (std::int64_t id = 2; id <= 13; ++id) append_vector_element(parts, id, {1});
    DumpRunner keel;
    REQUIRE(keel.restore("k", module_payload("vectorset", parts)) == "+OK\r\n");
    CHECK_FALSE(flatten(keel("VLINKS k e13")).empty());
    CHECK(keel.restore("again", keel.dump("k")) == "+OK\r\n");
    for (int id = 1; id <= 13; ++id) CHECK(keel("VREM k e" + std::to_string(id)) == ":1\r\n");
}

}  // namespace keel::test::sketches
