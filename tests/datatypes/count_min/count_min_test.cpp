// SPDX-License-Identifier: BSD-3-Clause
//
// The CMS commands, the loader, and the error bound compared with exact counts.
#include <fmt/core.h>

#include "conf/settings/memory.h"
#include "tests/support/seed.h"
#include "tests/support/sketch_checks.h"

namespace keel::test::sketches {

TEST_CASE("count-min: creation validates its parameters and replicates the dimensions") {
    CommandRunner keel;
    keel.memory.max_bytes = 1 << 20;
    const char* const too_large = "-ERR Insufficient memory: the requested size exceeds the limit of 64 GB";
    check_exchanges(keel, {
                              {"CMS.INITBYDIM k 0 1", "-CMS: invalid width"},
                              {"CMS.INITBYDIM k 1 x", "-CMS: invalid depth"},
                              {"CMS.INITBYDIM k 1 2049", "-ERR the depth of a sketch must be at most 2048"},
                              {"CMS.INITBYDIM k 4611686018427387904 4", too_large},
                              {"CMS.INITBYDIM k 1000000 1", "-OOM the requested size does not fit in 'maxmemory'."},
                              {"CMS.INITBYPROB k 1e-308 0.5", too_large},
                              {"CMS.INITBYPROB k 1 0.5", "-CMS: invalid overestimation value"},
                              {"CMS.INITBYPROB k 0.5 0", "-CMS: invalid prob value"},
                              {"CMS.INFO k", "-CMS: key does not exist"},
                              {"CMS.INITBYPROB k 0.3 0.25", "+OK", "cms.init k"},
                              {"CMS.INFO k", "+width :7 +depth :2 +count :0"},
                              {"CMS.INITBYDIM k 1 1", "-CMS: key already exists"},
                              {"CMS.INITBYPROB p 0.001 0.01", "+OK", "cms.init p"},
                          });
    CHECK(keel.replicated() == Strings{"CMS.INITBYDIM p 2000 7"});
}

TEST_CASE("count-min: INCRBY validates every pair first, and counters saturate") {
    CommandRunner keel{3};
    keel("CMS.INITBYDIM k 100 3");
    check_exchanges(keel, {
                              {"CMS.INCRBY k a 1 b", "-ERR wrong number of arguments for 'cms.incrby' command"},
                              {"CMS.INCRBY k a 1 b x", "-CMS: Cannot parse number"},
                              {"CMS.INCRBY k a 1 b -1", "-CMS: Number cannot be negative"},
                              {"CMS.INCRBY k a 0", ":0"},
                              {"CMS.INCRBY k a 2 b 3 a 4", ":2 :3 :6", "cms.incrby k"},
                              {"CMS.INCRBY k a 9223372036854775807 b 1", "-CMS: INCRBY overflow :4", "cms.incrby k"},
                              {"CMS.QUERY k a b c", ":4294967295 :4 :0"},
                              {"CMS.INFO k", "%3 +width :100 +depth :3 +count :9223372036854775807"},
                          });
    keel.caller.is_obeyed = true;
    CHECK(flatten(keel("CMS.INCRBY k a 1")) == ":4294967295");
}

TEST_CASE("count-min: MERGE assigns a weighted sum, or changes nothing") {
    CommandRunner keel;
    for (const char* command : {"CMS.INITBYDIM a 100 3", "CMS.INITBYDIM b 100 3", "CMS.INITBYDIM c 3 100",
                                "CMS.INCRBY a x 5 y 1", "CMS.INCRBY b y 2", "SET s v"}) {
        keel(command);
    }
    check_exchanges(keel, {
                              {"CMS.MERGE none 1 a", "-CMS: key does not exist"},
                              {"CMS.MERGE a 1 none", "-CMS: key does not exist"},
                              {"CMS.MERGE a 1 s", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
                              {"CMS.MERGE a 1 c", "-CMS: width/depth is not equal"},
                              {"CMS.MERGE a 0 b", "-CMS: Number of keys must be positive"},
                              {"CMS.MERGE a 2 b", "-CMS: wrong number of keys"},
                              {"CMS.MERGE a 1 b b", "-CMS: wrong number of keys"},
                              {"CMS.MERGE a 1 b WEIGHTS 1 2", "-CMS: wrong number of keys/weights"},
                              {"CMS.MERGE a 1 b WEIGHTS 0.5", "-CMS: invalid weight value"},
                              {"CMS.MERGE a 1 a WEIGHTS 1000000000", "-CMS: MERGE overflow"},
                              {"CMS.MERGE a 1 b WEIGHTS -9223372036854775808", "-CMS: MERGE overflow"},
                              {"CMS.MERGE a 2 a b WEIGHTS 1 -1", "-CMS: MERGE overflow"},
                              {"CMS.MERGE a 1 a", "+OK"},
                              {"CMS.MERGE a 2 b a WEIGHTS -1 3", "+OK", "cms.merge a"},
                              {"CMS.QUERY a x y", ":15 :1"},
                              {"CMS.INFO a", "+width :100 +depth :3 +count :16"},
                          });
}

TEST_CASE("count-min: the loader refuses counters that do not match the dimensions") {
    DumpRunner keel;
    check_loader(keel, "CMSk-TYPE", {1, 2, 9, little(9, 4) + little(7, 4)},
                 {{0, 0}, {0, 2}, {0, (std::int64_t{1} << 62) + 1}, {1, -1}, {3, ""}, {3, "123456789"}});
    CHECK(flatten(keel("CMS.QUERY k x")) == ":7");
}

TEST_CASE("count-min: estimates are never too low and rarely exceed the error bound") {
    Random random{test_seed()};
    Replicated keel;
    keel.write("CMS.INITBYPROB k 0.02 0.02");
    std::vector<std::uint64_t> exact(500);
    std::uint64_t total = 0;
    for (int i = 0; i < 1500; ++i) {
        const std::uint64_t item = random.below(1 + random.below(exact.size()));
        const std::uint64_t increment = random.below(50);
        keel.write(fmt::format("CMS.INCRBY k item:{} {}", item, increment));
        exact[item] += increment;
        total += increment;
    }
    keel.check_equal();
    std::size_t beyond_bound = 0;
    for (std::size_t item = 0; item < exact.size(); ++item) {
        const auto estimate = std::stoull(flatten(keel.primary(fmt::format("CMS.QUERY k item:{}", item))).substr(1));
        REQUIRE(estimate >= exact[item]);
        if (estimate - exact[item] > total / 50) ++beyond_bound;
    }
    CHECK(beyond_bound <= exact.size() / 50);
}

}  // namespace keel::test::sketches
