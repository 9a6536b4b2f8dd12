// SPDX-License-Identifier: BSD-3-Clause
#include <fmt/core.h>

#include <set>

#include "tests/support/filter_runner.h"
#include "tests/support/seed.h"

namespace keel::test {
namespace {

constexpr Bytes kBloomSeed = "0123456789abcdefghijklmnopqrstuv";

TEST_CASE("bloom: replies") {
    CommandRunner keel;
    const FilterScript script = {
        {"BF.MEXISTS k a b", "*2 :0 :0"},
        {"BF.CARD k", ":0"},
        {"BF.ADD k a", ":1"},
        {"BF.MADD k a b b", "*3 :0 :1 :0"},
        {"BF.INSERT k CAPACITY 5 NOCREATE ITEMS items", "*1 :1"},
        {"BF.MEXISTS k items c", "*2 :1 :0"},
        {"BF.INFO k",
         "*10 +Capacity :100 +Size :240 +Number of filters :1 +Number of items inserted :3 +Expansion rate :2"},
        {"BF.DEBUG k", "*2 $6 size:3 $73 bytes:144 bits:1152 hashes:8 hashwidth:64 capacity:100 size:3 ratio:0.005"},
        {"TYPE k", "+MBbloom--"},
        {"BF.INSERT grown CAPACITY 1 EXPANSION 3 ITEMS a b c d e", "*5 :1 :1 :1 :1 :1"},
        {"BF.INFO grown capacity", "*1 :13"},
        {"BF.INSERT fixed CAPACITY 1 NONSCALING ITEMS a a b c", "*3 :1 :0 -ERR non scaling filter is full"},
        {"BF.ADD fixed b", "-ERR non scaling filter is full"},
        {"BF.INFO fixed EXPANSION", "*1 $-1"},
        {"SET s 1", "+OK"},
        {"BF.EXISTS s a", ":0"},
        {"BF.ADD s a", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
    };
    check_filter_script(keel, script);
    CommandRunner resp3{3};
    check_filter_script(resp3, {{"BF.MADD k a a", "*2 #t #f"}, {"BF.INFO k CAPACITY", "%1 +Capacity :100"}});
}

TEST_CASE("bloom: invalid arguments change nothing") {
    CommandRunner keel;
    const FilterScript script = {
        {"BF.RESERVE k nan 1", "-ERR bad error rate"},
        {"BF.RESERVE k 1 1", "-ERR error rate must be in the range (0.000000, 1.000000)"},
        {"BF.RESERVE k 0.1 1073741825", "-ERR capacity must be in the range [1, 1073741824]"},
        {"BF.RESERVE k 0.1 1 EXPANSION", "-ERR no expansion"},
        {"BF.RESERVE k 0.1 1 NONSCALING EXPANSION 2", "-Nonscaling filters cannot expand"},
        {"BF.RESERVE k 0.1 1 OTHER", "-ERR syntax error"},
        {"BF.RESERVE k 1e-300 1073741824", "-ERR Insufficient memory: the requested size exceeds the limit of 64 GB"},
        {"BF.INSERT k NOCREATE ITEMS a", "-ERR not found"},
        {"BF.INSERT k CAPACITY 0 ITEMS a", "-Bad capacity"},
        {"BF.INSERT k SEED short ITEMS a", "-ERR invalid seed"},
        {"BF.INSERT k TIGHTENING 0.9 ITEMS a", "-ERR TIGHTENING requires SEED"},
        {"BF.INSERT k CAPACITY 1 ITEMS", "-ERR wrong number of arguments for 'bf.insert' command"},
        {"BF.LOADCHUNK k 2 x", "-ERR not found"},
        {"BF.RESERVE k 0.1 1", "+OK"},
        {"BF.RESERVE k 0.1 1", "-ERR item exists"},
        {"BF.INFO k other", "-Invalid information value"},
        {"BF.LOADCHUNK k 1 x", "-ERR item exists"},
        {"BF.LOADCHUNK k 2 xx", "-ERR received bad data"},
        {"BF.LOADCHUNK k 10 xx", "-ERR invalid chunk - Too big for current filter"},
        {"BF.LOADCHUNK k 10 x", "-ERR invalid offset - no link found"},
        {"BF.SCANDUMP k 9223372036854775807", "*2 :0 $0 "},
    };
    check_filter_script(keel, script);
}

TEST_CASE("bloom: replication names the defaults and omits failed items") {
    CommandRunner keel;
    keel.filters = {.bloom_error_rate = 0.9, .bloom_capacity = 10, .bloom_expansion = 30000};
    keel.memory.max_bytes = 1;
    keel("BF.ADD k 0");
    CHECK(keel.events() == Strings{"bf.reserve k", "bf.add k"});
    CHECK(keel.replicated() == Strings{"BF.RESERVE k 0.25 10 EXPANSION 30000", "BF.ADD k 0"});
    keel("BF.MADD k 0");
    CHECK(keel.dirty() == 0);
    keel("BF.RESERVE m 0.00001 2");
    CHECK(keel("BF.MADD m a b c d").starts_with("*3\r\n:1\r\n:1\r\n-OOM"));
    CHECK(keel.replicated() == Strings{"BF.MADD m a b"});

    keel.caller.is_obeyed = true;
    check_filter_script(
        keel,
        {{"BF.ADD m c", ":1"}, {"BF.INSERT n CAPACITY 1 NONSCALING ITEMS a b", "*2 :1 $-1"}, {"BF.ADD n b", "$-1"}});
}

TEST_CASE("bloom: growth ends when the error rate underflows") {
    FilterRunner keel;
    keel("BF.RESERVE k 1e-307 1 EXPANSION 1");
    std::string reply;
    for (int i = 0; i < 500 && !reply.starts_with('-'); ++i) reply = keel(fmt::format("BF.ADD k {}", i));
    CHECK(reply == "-ERR could not create filter: its error rate would be 0\r\n");
    CHECK(keel.restore("copy", keel.dump("k")) == "+OK\r\n");
}

TEST_CASE("bloom: SCANDUMP has the chunks of Redis") {
    FilterRunner keel;
    keel("BF.INSERT k ERROR 0.1 CAPACITY 10 ITEMS item1");
    RdbBytes header;
    header.u64(1).raw(little(1, 4) + little(5, 4) + little(2, 4));
    header.u64(8).u64(64).u64(1).binary(0.05).u64(0x4018f0de9ed4f74a).raw(little(5, 4)).u64(10).byte(0);
    CHECK(keel.copy_in_chunks("BF") == Strings{header.str(), big(0x0108008000042000, 8)});

    keel("DEL k");
    keel("BF.INSERT k CAPACITY 1000000 ITEMS a b c d");
    CHECK(keel.copy_in_chunks("BF").size() == 3);
    keel.restore("copy", keel.dump("k"));
    CHECK(keel.digest("copy") == keel.digest("k"));
}

TEST_CASE("bloom: a seeded filter has the bits of Valkey's library") {
    FilterRunner keel;
    CHECK(keel(fmt::format("BF.INSERT k CAPACITY 5 ERROR 0.01 TIGHTENING 0.7 SEED {} EXPANSION 2", kBloomSeed)) ==
          "*0\r\n");
    std::string prefix;
    for (int i = 0; i < 12; ++i, prefix += "é") keel.run({"BF.ADD", "k", prefix + std::to_string(i)});

    // The blocks are the output of the bloomfilter crate 3.0.1.
    RdbBytes encoded;
    encoded.byte(1).raw(little(2, 4)).binary(0.01).binary(0.7).byte(1).u64(2);
    encoded.u64(51).byte(1).u64(6).raw(little(7, 4)).raw(kBloomSeed).raw(big(0x9a886b756cdb, 6)).u64(5).u64(5);
    encoded.u64(58).byte(1).u64(13).raw(little(7, 4)).raw(kBloomSeed);
    encoded.raw(big(0x500ae524604c3d88, 8) + big(0x9ab04487a9, 5)).u64(7).u64(10);
    CHECK(keel.run({"BF.LOAD", "loaded", encoded}) == "+OK\r\n");
    CHECK(keel.dump("loaded") == keel.dump("k"));
    CHECK(keel.run({"BF.LOAD", "loaded", encoded}).starts_with("-BUSYKEY"));
    CHECK(keel("BF.SCANDUMP k 0").starts_with("-ERR"));

    keel.check_corrupt_payloads("BF");
    keel.check_corruptions("BF", encoded.str(), [&](Bytes dump) { return keel.run({"BF.LOAD", "copy", dump}); });
}

TEST_CASE("bloom: corrupt input is refused or usable") {
    FilterRunner keel;
    keel("BF.INSERT k CAPACITY 1 ITEMS a b c");
    keel.check_corrupt_payloads("BF");
    keel.check_corrupt_headers("BF");
}

TEST_CASE("bloom: the false positive rate holds after growth") {
    CommandRunner keel;
    Strings add{"BF.MADD", "k"};
    Strings query{"BF.MEXISTS", "k"};
    for (int i = 0; i < 6000; ++i) {
        add.push_back(std::to_string(i));
        query.push_back("other" + add.back());
    }
    keel.run(add);
    CHECK(std::ranges::count(keel.run(query), '1') < 90);  // 1% is 60
}

TEST_CASE("bloom: model test with a replica") {
    Random random{test_seed()};
    for (int round = 0; round < 8; ++round) {
        FilterRunner keel;
        FilterRunner replica;
        replica.become_replica();
        std::string options = fmt::format("CAPACITY {} ERROR {} EXPANSION {}", 1 + random.below(40),
                                          0.001 + random.unit() / 2, round / 2);
        if (round % 2 == 1) options += fmt::format(" SEED {} TIGHTENING 0.8", kBloomSeed);
        CAPTURE(test_seed(), options);
        std::set<std::string> model;
        int added = 0;
        for (int step = 0; step < 200; ++step) {
            const std::string item = std::to_string(random.below(300));
            const std::string reply = keel(fmt::format("BF.INSERT k {} ITEMS {}", options, item));
            replica.replay_last_command(keel);
            if (model.contains(item)) REQUIRE(reply == "*1\r\n:0\r\n");
            if (reply.starts_with("*1\r\n:")) model.insert(item);
            if (reply == "*1\r\n:1\r\n") ++added;
            if (random.below(50) == 0) REQUIRE(replica.restore("k", replica.dump("k")) == "+OK\r\n");
        }
        keel("COPY k copy");
        for (const std::string& item : model) REQUIRE(keel("BF.EXISTS copy " + item) == ":1\r\n");
        CHECK(keel("BF.CARD k") == fmt::format(":{}\r\n", added));
        CHECK(replica.digest("k") == keel.digest("k"));
    }
}

}  // namespace
}  // namespace keel::test
