// SPDX-License-Identifier: BSD-3-Clause
//
// The TOPK commands, the loader, and the results compared with exact counts and with decay one occurrence at a time.
#include <fmt/core.h>

#include <cmath>
#include <map>
#include <set>

#include "datatypes/encodings/murmur.h"
#include "datatypes/top_k/decay.h"
#include "tests/support/seed.h"
#include "tests/support/sketch_checks.h"

namespace keel::test::sketches {

TEST_CASE("top-k: RESERVE validates its parameters") {
    CommandRunner keel{3};
    check_exchanges(keel, {
                              {"TOPK.RESERVE k 1 8", "-ERR wrong number of arguments for 'topk.reserve' command"},
                              {"TOPK.RESERVE k 0", "-TopK: invalid k"},
                              {"TOPK.RESERVE k 1000001", "-TopK: invalid k, must be at most 1000000"},
                              {"TOPK.RESERVE k 1 0 1 1", "-TopK: invalid width"},
                              {"TOPK.RESERVE k 1 1 0 1", "-TopK: invalid depth"},
                              {"TOPK.RESERVE k 1 1 1 1.1", "-TopK: invalid decay value. must be '<= 1' & '> 0'"},
                              {"TOPK.ADD k a", "-TopK: key does not exist"},
                              {"TOPK.RESERVE k 2", "+OK", "topk.reserve k"},
                              {"TOPK.RESERVE k 2", "-TopK: key already exists"},
                              {"TOPK.INFO k", "%4 +k :2 +width :8 +depth :7 +decay ,0.9"},
                              {"TOPK.QUERY k \"\"", "#f"},
                              {"TOPK.LIST k", ""},
                          });
}

TEST_CASE("top-k: writes return the expelled items, with Redis' order for ties") {
    CommandRunner keel;
    keel("TOPK.RESERVE k 5 1000 4 0.9");
    check_exchanges(keel,
                    {
                        {"TOPK.ADD k a b c d e f a b", "nil nil nil nil nil c nil nil", "topk.add k"},
                        {"TOPK.LIST k", "a b e f d"},
                        {"TOPK.INCRBY k g 9 h 100001",
                         "-TopK: increment must be an integer greater or equal to 0 and smaller or equal to 100,000"},
                        {"TOPK.INCRBY k g 9 h", "-ERR wrong number of arguments for 'topk.incrby' command"},
                        {"TOPK.INCRBY k g 0", "nil"},
                        {"TOPK.INCRBY k g 9 b 5 d 2", "e nil nil", "topk.incrby k"},
                        {"TOPK.LIST k withcount", "g :9 b :7 d :3 a :2 f :1"},
                        {"TOPK.LIST k x", "-WITHCOUNT keyword expected"},
                        {"TOPK.QUERY k g e z", ":1 :0 :0"},
                        {"TOPK.COUNT k g e z", ":9 :1 :0"},
                    });
    keel.caller.is_obeyed = true;
    check_exchanges(keel, {{"TOPK.INCRBY k g 1 g x g 1", "nil", "topk.incrby k"}, {"TOPK.COUNT k g", ":10"}});
}

TEST_CASE("top-k: a repeated item takes over a cell, even if the sketch is reloaded after every draw") {
    DumpRunner keel;
    keel("TOPK.RESERVE k 1 1 1 0.9");
    keel("TOPK.INCRBY k old 25");
    for (int i = 0; i < 400; ++i) {
        keel("TOPK.ADD k new");
        REQUIRE(keel.restore("k", keel.dump("k")) == "+OK\r\n");
    }
    CHECK(flatten(keel("TOPK.LIST k")) == "new");
}

TEST_CASE("top-k: empty and binary items survive a reload") {
    DumpRunner keel;
    keel("TOPK.RESERVE k 4");
    keel(R"(TOPK.ADD k "" "a\x00b")");
    keel.restore("loaded", keel.dump("k"));
    CHECK(flatten(keel(R"(TOPK.QUERY loaded "" "a\x00b" a)")) == ":1 :1 :0");
}

TEST_CASE("top-k: the loader refuses inconsistent sizes, and loaded counters saturate") {
    DumpRunner keel;
    const std::string fingerprint = little(murmur32("a", 1919), 4);
    const std::string count = little(4'294'967'290, 4);
    const std::string record = fingerprint + little(1, 4) + "ignored!" + count + little(0, 4);
    const std::string item{"a\0", 2};
    check_loader(keel, "TopK-TYPE", {2, 1, 1, 0.9, fingerprint + count, record + record, item, item},
                 {{0, 0}, {0, 3}, {0, -1}, {1, 2}, {2, 0}, {3, 0.0}, {3, std::nan("")}, {5, record}, {6, ""}});
    keel("TOPK.INCRBY k a 100");
    CHECK(flatten(keel("TOPK.LIST k WITHCOUNT")) == "a :4294967295");
}

TEST_CASE("top-k: a large increment decays a counter like single occurrences") {
    struct Case {
        top_k::Collision start;
        double decay;
        int rounds;
        double tolerance;  // of the mean; at least six standard errors
    };
    const Case test = GENERATE(values<Case>({{{5, 1}, 0.9, 5000, 0.06},
                                             {{20, 40}, 0.9, 1000, 1.5},
                                             {{300, 1000}, 0.99, 100, 12},
                                             {{100, 1000}, 0.99, 100, 12},
                                             {{100'000, 100'000}, 0.99999, 1, 2000},
                                             {{5000, 3000}, 1 - 0x1p-53, 1, 5},
                                             {{3000, 5000}, 1 - 0x1p-53, 1, 5},
                                             {{4'000'000'000, 1000}, 0.9, 1, 0},
                                             {{1, 1000}, 1e-300, 1, 0},
                                             {{70, 100}, 1, 1, 0}}));
    Random random{test_seed()};
    const auto balance = [](top_k::Collision left) { return static_cast<double>(left.counter) - left.occurrences; };
    double difference = 0;
    for (int round = 0; round < test.rounds; ++round) {
        top_k::Collision model = test.start;
        for (; model.counter > 0 && model.occurrences > 0; --model.occurrences) {
            if (random.unit() < std::pow(test.decay, model.counter)) --model.counter;
        }
        difference += balance(top_k::apply_decay(test.start, test.decay, random)) - balance(model);
    }
    CAPTURE(test.start.counter, test.decay);
    CHECK(std::abs(difference) / test.rounds <= test.tolerance);
}

TEST_CASE("top-k: finds the frequent items without overestimating, and replicas agree") {
    constexpr std::uint64_t kFrequent = 8;
    Random random{test_seed()};
    Replicated keel;
    keel.write("TOPK.RESERVE k 12 64 5 0.9");
    std::map<std::uint64_t, std::uint64_t> exact;
    for (int i = 0; i < 2500; ++i) {
        const std::uint64_t item = random.below(i % 3 == 0 ? kFrequent : 2000);
        const std::uint64_t increment = 1 + random.below(3);
        keel.write(fmt::format("TOPK.INCRBY k {} {}", item, increment));
        exact[item] += increment;
    }
    keel.check_equal();
    std::istringstream list{flatten(keel.primary("TOPK.LIST k WITHCOUNT"))};
    std::set<std::uint64_t> listed;
    char colon = 0;
    for (std::uint64_t item = 0, count = 0; list >> item >> colon >> count; listed.insert(item)) {
        CHECK((item < kFrequent) == (listed.size() < kFrequent));
        CHECK(count <= exact[item]);
        if (item < kFrequent) CHECK(count >= exact[item] * 3 / 4);
    }
    CHECK(listed.size() == 12);
}

}  // namespace keel::test::sketches
