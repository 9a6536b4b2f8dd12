// SPDX-License-Identifier: BSD-3-Clause
#include <fmt/core.h>

#include "tests/support/filter_runner.h"
#include "tests/support/seed.h"

namespace keel::test {
namespace {

TEST_CASE("cuckoo: replies") {
    CommandRunner keel;
    const FilterScript script = {
        {"CF.COUNT k a", ":0"},
        {"CF.ADD k a", ":1"},
        {"CF.ADDNX k a", ":0"},
        {"CF.INSERT k ITEMS a b", "*2 :1 :1"},
        {"CF.INSERTNX k NOCREATE ITEMS b c c", "*3 :0 :1 :0"},
        {"CF.COUNT k a", ":2"},
        {"CF.DEL k b", ":1"},
        {"CF.DEL k b", ":0"},
        {"CF.MEXISTS k a b", "*2 :1 :0"},
        {"CF.INFO k",
         "*16 +Size :1080 +Number of buckets :512 +Number of filters :1 +Number of items inserted :3 +Number of items "
         "deleted :1 +Bucket size :2 +Expansion rate :1 +Max iterations :20"},
        {"TYPE k", "+MBbloomCF"},
        {"CF.RESERVE r 100 EXPANSION 3 BUCKETSIZE 5 MAXITERATIONS 7", "+OK"},
        {"CF.DEBUG r", "$77 bktsize:5 buckets:32 items:0 deletes:0 filters:1 max_iterations:7 expansion:4"},
    };
    check_filter_script(keel, script);
    CommandRunner resp3{3};
    const FilterScript resp3_script = {
        {"CF.RESERVE k 2 BUCKETSIZE 1 EXPANSION 0", "+OK"},
        {"CF.INSERT k ITEMS 1 1 1", "*3 #t #t #f"},
        {"CF.INSERTNX k ITEMS 1 2", "*2 :0 :-1"},
        {"CF.ADD k 1", "-Filter is full"},
        {"CF.DEL k 1", "#t"},
    };
    check_filter_script(resp3, resp3_script);
}

TEST_CASE("cuckoo: invalid arguments change nothing") {
    CommandRunner keel;
    keel.memory.max_bytes = 1'000'000;
    const FilterScript script = {
        {"CF.RESERVE k x", "-Bad capacity"},
        {"CF.RESERVE k 3", "-Capacity must be in the range [2 * BUCKETSIZE, 1073741824]"},
        {"CF.RESERVE k 1073741824", "-OOM the requested size does not fit in 'maxmemory'."},
        {"CF.RESERVE k 9 BUCKETSIZE", "-ERR wrong number of arguments for 'cf.reserve' command"},
        {"CF.RESERVE k 9 BUCKETSIZE 0", "-BUCKETSIZE: value must be in the range [1, 255]"},
        {"CF.RESERVE k 9 MAXITERATIONS x", "-Couldn't parse MAXITERATIONS"},
        {"CF.RESERVE k 9 EXPANSION 32769", "-EXPANSION: value must be in the range [0, 32768]"},
        {"CF.INSERT k CAPACITY 9 NOCREATE ITEMS a", "-ERR not found"},
        {"CF.INSERT k OTHER a", "-Unknown argument received"},
        {"CF.DEL k a", "-Not found"},
        {"CF.COMPACT k", "-Cuckoo filter was not found"},
        {"CF.LOADCHUNK k 1 x", "-Invalid header"},
        {"CF.RESERVE k 4", "+OK"},
        {"CF.RESERVE k 4", "-ERR item exists"},
        {"CF.SCANDUMP k -1", "-Invalid position"},
        {"CF.SCANDUMP k 0", "*2 :0 $-1"},
        {"CF.ADD k a", ":1"},
        {"CF.SCANDUMP k 5", "*2 :0 $-1"},
    };
    check_filter_script(keel, script);
}

TEST_CASE("cuckoo: replication names the defaults and omits failed items") {
    CommandRunner keel;
    keel.filters = {.cuckoo_capacity = 2,
                    .cuckoo_bucket_size = 1,
                    .cuckoo_max_iterations = 5,
                    .cuckoo_expansion = 2,
                    .cuckoo_max_sub_filters = 2};
    check_filter_script(keel, {{"CF.INSERT k ITEMS 1 1 1 1 1", "*5 :1 :1 :1 :1 :-1"}});
    CHECK(keel.events() == Strings{"cf.reserve k", "cf.add k"});
    CHECK(keel.replicated() ==
          Strings{"CF.RESERVE k 2 BUCKETSIZE 1 MAXITERATIONS 5 EXPANSION 2", "CF.INSERT k ITEMS 1 1 1 1"});
    check_filter_script(keel, {{"CF.ADD k 2", "-Maximum expansions reached"}, {"CF.COMPACT k", "+OK"}});
    CHECK(keel.dirty() == 0);
}

TEST_CASE("cuckoo: copies of one item do not grow a filter without bound") {
    FilterRunner keel;
    keel("CF.RESERVE k 1024 EXPANSION 2");
    for (int i = 0; i < 44; ++i) REQUIRE(keel("CF.ADD k same") == ":1\r\n");  // the newest sub-filter has 1 MB
    check_filter_script(keel, {{"CF.ADD k same", "-Filter is full"}, {"CF.INSERT k ITEMS same other", "*2 :-1 :1"}});
    keel.become_replica();
    CHECK(keel("CF.ADD k same") == ":1\r\n");
}

TEST_CASE("cuckoo: SCANDUMP has the chunks of Redis") {
    FilterRunner keel;
    keel("CF.INSERT k CAPACITY 8 ITEMS item1");
    const std::string header =
        RdbBytes{}.u64(1).u64(4).u64(0).u64(1).str() + little(2, 2) + little(20, 2) + little(1, 2);
    CHECK(keel.copy_in_chunks("CF") == Strings{header, big(0x07000000, 8)});
}

TEST_CASE("cuckoo: corrupt input is refused or usable") {
    FilterRunner keel;
    keel("CF.INSERT k CAPACITY 4 ITEMS a b c d e f g h");
    keel.check_corrupt_payloads("CF");
    keel.check_corrupt_headers("CF");
}

TEST_CASE("cuckoo: model test with a replica") {
    Random random{test_seed()};
    for (std::uint32_t round = 0; round < 9; ++round) {
        CAPTURE(test_seed(), round);
        FilterRunner keel;
        FilterRunner replica;
        replica.become_replica();
        const std::uint32_t expansion = round % 3;
        keel.filters = {.cuckoo_capacity = 8,
                        .cuckoo_bucket_size = 1 + round / 3,
                        .cuckoo_expansion = expansion,
                        .cuckoo_max_sub_filters = expansion == 1 ? 40U : 10U};
        const auto write = [&](const std::string& command) {
            const bool succeeded = keel(command) == ":1\r\n";
            replica.replay_last_command(keel);
            return succeeded;
        };
        Strings model;
        const auto erase_one = [&] {
            std::swap(model[random.below(model.size())], model.back());
            REQUIRE(write("CF.DEL k " + model.back()));
            model.pop_back();
        };
        for (int step = 0; step < 400; ++step) {
            const std::string item = std::to_string(random.below(500));
            if (write("CF.ADD k " + item)) model.push_back(item);
            if (random.below(4) == 0) erase_one();
            if (random.below(100) == 0) write("CF.COMPACT k");
            if (random.below(100) == 0) REQUIRE(replica.restore("k", replica.dump("k")) == "+OK\r\n");
        }
        CHECK(replica.digest("k") == keel.digest("k"));
        keel.copy_in_chunks("CF");
        for (const std::string& item : model) {
            REQUIRE(std::stol(keel("CF.COUNT copy " + item).substr(1)) >= std::ranges::count(model, item));
        }
        while (!model.empty()) erase_one();
        REQUIRE(write("CF.ADD k only"));  // an empty filter has no chunks
        const Strings chunks = keel.copy_in_chunks("CF");
        REQUIRE(chunks.size() == 2);
        CHECK(std::ranges::count(chunks[1], '\0') == std::ssize(chunks[1]) - 1);
    }
}

}  // namespace
}  // namespace keel::test
