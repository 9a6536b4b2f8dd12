// SPDX-License-Identifier: BSD-3-Clause
//
// The TDIGEST commands, the loader, and replica equality.
#include <fmt/core.h>

#include <cmath>

#include "tests/support/seed.h"
#include "tests/support/sketch_checks.h"

namespace keel::test::sketches {

TEST_CASE("t-digest: invalid arguments change nothing, and an empty digest has no estimates") {
    CommandRunner keel{3};
    check_exchanges(
        keel,
        {
            {"TDIGEST.CREATE k COMPRESSION", "-ERR wrong number of arguments for 'tdigest.create' command"},
            {"TDIGEST.CREATE k SIZE 1", "-ERR T-Digest: wrong keyword"},
            {"TDIGEST.CREATE k COMPRESSION 1.5", "-ERR T-Digest: error parsing compression parameter"},
            {"TDIGEST.CREATE k COMPRESSION 0", "-ERR T-Digest: compression parameter needs to be a positive integer"},
            {"TDIGEST.CREATE k COMPRESSION 100001", "-ERR T-Digest: compression parameter needs to be at most 100000"},
            {"TDIGEST.ADD k 1", "-ERR T-Digest: key does not exist"},
            {"TDIGEST.CREATE k", "+OK", "tdigest.create k"},
            {"TDIGEST.CREATE k", "-ERR T-Digest: key already exists"},
            {"TDIGEST.ADD k 1 nan", "-ERR T-Digest: error parsing val parameter"},
            {"TDIGEST.ADD k 1 inf", "-ERR T-Digest: val parameter needs to be a finite number"},
            {"TDIGEST.QUANTILE k 0 2", "-ERR T-Digest: quantile should be in [0,1]"},
            {"TDIGEST.BYRANK k -1", "-ERR T-Digest: rank needs to be non negative"},
            {"TDIGEST.TRIMMED_MEAN k 1 1",
             "-ERR T-Digest: low_cut_percentile should be lower than high_cut_percentile"},
            {"TDIGEST.MERGE k 2 k", "-ERR wrong number of arguments for 'tdigest.merge' command"},
            {"TDIGEST.MERGE k 1 k k", "-ERR T-Digest: wrong keyword"},
            {"TDIGEST.MERGE new 2 k none", "-ERR T-Digest: key does not exist"},
            {"TDIGEST.MERGE k 1 k", "+OK"},
            {"TDIGEST.RESET k", "+OK"},
            {"TDIGEST.MIN k", ",nan"},
            {"TDIGEST.QUANTILE k 0 1", ",nan ,nan"},
            {"TDIGEST.TRIMMED_MEAN k 0 1", ",nan"},
            {"TDIGEST.RANK k 1", ":-2"},
        });
    keel.caller.is_obeyed = true;
    CHECK(keel("TDIGEST.CREATE large COMPRESSION 100001") == "+OK\r\n");
}

TEST_CASE("t-digest: a digest below its capacity gives exact results") {
    CommandRunner keel;
    keel("TDIGEST.CREATE k");
    keel("TDIGEST.ADD k 9 3");
    check_exchanges(keel, {
                              {"TDIGEST.ADD k 7 -2 3", "+OK", "tdigest.add k"},
                              {"TDIGEST.MIN k", "-2"},
                              {"TDIGEST.MAX k", "9"},
                              {"TDIGEST.QUANTILE k 0 0.2 0.5 0.7 1", "-2 3 3 7 9"},
                              {"TDIGEST.CDF k -inf -2 3 5 9 10", "0 0.1 0.4 0.6 0.9 1"},
                              {"TDIGEST.RANK k -3 -2 3 5 9 10", ":-1 :0 :2 :3 :4 :5"},
                              {"TDIGEST.REVRANK k -3 -2 3 5 9 10", ":5 :4 :3 :2 :0 :-1"},
                              {"TDIGEST.BYRANK k 0 1 3 4 5", "-2 3 7 9 inf"},
                              {"TDIGEST.BYREVRANK k 0 1 3 4 5", "9 7 3 -2 -inf"},
                              {"TDIGEST.TRIMMED_MEAN k 0 1", "4"},
                              {"TDIGEST.TRIMMED_MEAN k 0.5 0.7", "5"},
                          });
    CHECK_THAT(
        flatten(keel("TDIGEST.INFO k")),
        Catch::Matchers::StartsWith("+Compression :100 +Capacity :610 +Merged nodes :0 +Unmerged nodes :5 "
                                    "+Merged weight :0 +Unmerged weight :5 +Observations :5 +Total compressions :0 "));
    check_exchanges(keel, {{"TDIGEST.RESET k", "+OK", "tdigest.reset k"}, {"TDIGEST.MAX k", "nan"}});
}

TEST_CASE("t-digest: MERGE chooses the compression, and includes the destination unless it overrides") {
    CommandRunner keel;
    keel("TDIGEST.CREATE a COMPRESSION 20");
    keel("TDIGEST.CREATE b COMPRESSION 50");
    keel("TDIGEST.ADD a 1");
    keel("TDIGEST.ADD b 2");
    const std::array<std::string, 3> merges[] = {{"2 b a", "50", "1 2 inf"},
                                                 {"1 a OVERRIDE", "20", "1 inf inf"},
                                                 {"1 b", "20", "1 2 inf"},
                                                 {"1 k COMPRESSION 7 OVERRIDE", "7", "1 2 inf"},
                                                 {"1 k", "7", "1 1 2"}};
    for (const auto& merge : merges) {
        check_exchanges(keel, {{("TDIGEST.MERGE k " + merge[0]).c_str(), "+OK", "tdigest.merge k"},
                               {"TDIGEST.BYRANK k 0 1 2", merge[2].c_str()}});
        CHECK_THAT(flatten(keel("TDIGEST.INFO k")), Catch::Matchers::StartsWith("+Compression :" + merge[1] + " "));
    }
}

TEST_CASE("t-digest: a digest of the greatest weight refuses more, and still loads") {
    DumpRunner keel;
    keel(fmt::format("TDIGEST.CREATE k COMPRESSION {}", GENERATE(1, 20)));
    keel("TDIGEST.ADD k -1.7e308 1.7e308");
    for (int i = 0; i < 52; ++i) REQUIRE(keel("TDIGEST.MERGE k 1 k") == "+OK\r\n");
    CHECK(keel.restore("k", keel.dump("k")) == "+OK\r\n");
    check_exchanges(keel, {{"TDIGEST.ADD k 1", "-ERR T-Digest: overflow detected"},
                           {"TDIGEST.MERGE k 1 k", "-ERR T-Digest: overflow detected"},
                           {"TDIGEST.RANK k inf", ":9007199254740992"}});
}

TEST_CASE("t-digest: the loader refuses inconsistent values, and repairs the order of means") {
    DumpRunner keel;
    const double nan = std::nan("");
    check_loader(keel, "TDIS-TYPE", {10.0, 0.0, 8.0, 70, 2, 0, 1, 8.0, 0.0, 6.0, 2.0, 4.0, 4.0},
                 {{0, 0.0},
                  {0, nan},
                  {0, 1e300},
                  {1, 9.0},
                  {2, nan},
                  {3, 1},
                  {4, -1},
                  {5, 1},
                  {7, 7.0},
                  {7, 10.0},
                  {8, 1.0},
                  {11, -4.0},
                  {11, 4.5}});
    check_exchanges(keel, {{"TDIGEST.QUANTILE k 0 0.25 0.5 1", "0 2 4 8"}, {"TDIGEST.CDF k 1 7", "0.125 0.875"}});
}

TEST_CASE("t-digest: the loader restores omitted observations and overflowed means") {
    const auto check = [](const Parts& parts, const char* by_rank) {
        DumpRunner keel;
        REQUIRE(keel.restore("k", module_payload("TDIS-TYPE", parts)) == "+OK\r\n");
        check_exchanges(keel, {{"TDIGEST.BYRANK k 0 1 2 3", by_rank}});
    };
    check({10.0, 5.0, 5.0, 70, 0, 1, 0, 0.0, 3.0}, "5 5 5 inf");
    check({10.0, 2.0, 5.0, 70, 3, 0, 1, 3.0, 0.0, 0.0, 2.0, 3.0, 0.0, 1.0, 1.0}, "2 3 5 inf");
    check({10.0, 2.0, 5.0, 70, 3, 0, 1, 3.0, 0.0, 2.0, std::nan(""), 5.0, 1.0, 1.0, 1.0}, "2 2 5 inf");
}

TEST_CASE("t-digest: reads, saves and reloads do not affect later writes") {
    Random random{test_seed()};
    Replicated keel;
    keel.write("TDIGEST.CREATE k COMPRESSION 30");
    keel.write("TDIGEST.CREATE other COMPRESSION 5");
    for (int i = 1; i < 1000; ++i) {
        keel.write(fmt::format("TDIGEST.ADD {} {} {}", i % 5 == 0 ? "other" : "k", random.unit(), random.below(3)));
        if (i % 300 == 0) keel.write("TDIGEST.MERGE k 1 other");
        if (i % 7 == 0) keel.primary("TDIGEST.QUANTILE k 0.5");
    }
    keel.check_equal();
}

}  // namespace keel::test::sketches
