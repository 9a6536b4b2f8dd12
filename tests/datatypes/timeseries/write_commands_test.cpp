// SPDX-License-Identifier: BSD-3-Clause
//
// The write commands, and what happens to rules when their keys are renamed, copied, moved or removed.
#include "tests/datatypes/timeseries/series_runner.h"

namespace keel::timeseries {
namespace {

using test::Strings;

constexpr Bytes kSumRule = "TS.CREATE a; TS.CREATE b; TS.CREATE c; TS.CREATERULE a b AGGREGATION sum 10; TS.ADD a 1 1";

struct WriteCase {
    Bytes commands;
    Bytes key;
    Bytes samples;
};

constexpr WriteCase kWriteCases[] = {
    {"TS.ADD a 1 5 ON_DUPLICATE sum; TS.ADD a 1 9 ON_DUPLICATE min; TS.ADD a 1 0 ON_DUPLICATE first", "a", "1=6"},
    {"TS.ALTER a DUPLICATE_POLICY max; TS.MADD a 2 2 a 1 7 a 1 3", "a", "1=7 2=2"},
    {"TS.ADD a 1 5 LABELS x y IGNORE 1 1 ON_DUPLICATE last", "a", "1=5"},
    {"TS.ADD k 1 1 LABELS retention 5; TS.ADD k 100 2", "k", "1=1 100=2"},
    {"TS.ADD k 9 1 DUPLICATE_POLICY last IGNORE 5 2; TS.MADD k 14 3 k 15 1 k 16 4 k 17 nan k 8 1", "k",
     "8=1 9=1 15=1 16=4 17=nan"},
    {"TS.ADD k 1 1 RETENTION 10; TS.MADD k 2 2 k 12 3; TS.ALTER k RETENTION 0", "k", "1=1 2=2 12=3"},
    {"TS.INCRBY a 2 TIMESTAMP 1; TS.DECRBY a 0.5 TIMESTAMP 4", "a", "1=3 4=2.5"},
    // Links.
    {"RENAME a x; RENAME b y; TS.ADD x 10 2", "y", "0=1"},
    {"TS.CREATERULE a c AGGREGATION count 5; TS.ADD a 2 7; RENAME b c; TS.ADD a 10 2", "c", "0=8"},
    {"RENAME a b; TS.ADD b 10 2", "b", "1=1 10=2"},
    {"COPY a x; TS.ADD x 10 2; RENAME x a; TS.ADD a 20 2", "b", ""},
    {"COPY b x; RENAME x y; TS.ADD a 10 2", "y", ""},
    {"DEL b; TS.CREATE b; TS.ADD a 10 2", "b", ""},
    {"DEL b; TS.CREATE b; TS.CREATERULE c b AGGREGATION max 5; RENAME a c; TS.ADD c 10 2", "b", ""},
    {"SET b text; TS.MADD a 10 2 a 2 2", "a", "1=1 2=2 10=2"},
    {"PEXPIREAT a 1; TS.CREATERULE c b AGGREGATION max 5; TS.MADD c 1 4 c 5 0", "b", "0=4"},
    {"MOVE a 1; MOVE b 1; SWAPDB 0 1; TS.ADD a 10 2", "b", "0=1"},
    {"TS.DELETERULE a b; TS.ADD a 10 2", "b", ""},
    // A rule starts with the next sample, but a correction reads the whole bucket.
    {"TS.CREATERULE a c AGGREGATION avg 10 3; TS.MADD a 2 4 a 3 6 a 13 0", "c", "0=4 3=6"},
    {"TS.CREATERULE a c AGGREGATION avg 10; TS.MADD a 5 4 a 10 0 a 3 7", "c", "0=4"},
    // Buckets whose samples are gone.
    {"TS.ALTER a RETENTION 5; TS.MADD a 50 0 a 51 0; TS.ALTER a RETENTION 0; TS.MADD a 2 2 a 3 4", "b", "0=7"},
    {"TS.ADD k 0 2 RETENTION 5; TS.CREATERULE k c AGGREGATION avg 10; TS.MADD k 1 2 k 50 0 k 51 0; "
     "TS.ALTER k RETENTION 0; TS.MADD k 2 8 k 3 9; TS.DEL k 2 3",
     "c", "0=2"},
    // Chains: mixed aggregators, a sample with a wrong date, and a lost first level.
    {"TS.CREATERULE b c AGGREGATION max 100; TS.MADD a 2 4 a 10 3 a 100 0 a 11 3", "c", "0=6"},
    {"TS.CREATERULE b c AGGREGATION sum 100; TS.ALTER a RETENTION 5; TS.ADD a 9999 0; TS.DEL a 9999 +; TS.MADD a 20 2 "
     "a 100 0",
     "c", "0=3"},
    {"TS.CREATERULE b c AGGREGATION sum 100; TS.ADD a 10 0; DEL a; TS.MADD b 50 2 b 100 0", "c", "0=3"},
};

TEST_CASE("time series: writes give the expected samples") {
    for (const WriteCase& write : kWriteCases) {
        CAPTURE(write.commands);
        SeriesRunner keel;
        keel.must(kSumRule);
        keel.must(write.commands);
        CHECK(keel.text(write.key) == write.samples);
        keel.reload(write.key);
    }
}

constexpr std::pair<Bytes, Bytes> kRefusedWrites[] = {
    {"TS.CREATE a", "already exists"},
    {"TS.CREATE k RETENTION -1", "RETENTION"},
    {"TS.CREATE k CHUNK_SIZE 50", "multiple of 8"},
    {"TS.CREATE k ENCODING", "ENCODING"},
    {"TS.CREATE k IGNORE 1 -1", "negative"},
    {"TS.CREATE k RETENSION 5", "syntax"},
    {"TS.ALTER a RETENTION 1 LABELS x (y)", "LABELS"},
    {"TS.ALTER k", "does not exist"},
    {"TS.ADD k -1 1", "timestamp"},
    {"TS.ADD k 1 inf", "invalid value"},
    {"TS.ADD k 1 1 LABELS x ''", "LABELS"},
    {"TS.ADD a 100 1", "BLOCK"},
    {"TS.ADD a 100 1 ON_DUPLICATE sum", "NaN"},
    {"TS.ADD a 49 1", "older than retention"},
    {"TS.MADD a 200 1 a", "wrong number"},
    {"TS.INCRBY k nan", "invalid"},
    {"TS.INCRBY a 1", "NaN"},
    {"TS.INCRBY a 1 TIMESTAMP 99", "equal to or higher"},
    {"TS.DEL a 49 100", "retention"},
    {"TS.DELETERULE a c", "rule does not exist"},
    {"TS.CREATERULE a a AGGREGATION sum 10", "different"},
    {"TS.CREATERULE c b AGGREGATION sum 10", "src rule"},
    {"TS.CREATERULE b a AGGREGATION sum 10", "cycle"},
    {"TS.CREATERULE b c AGGREGATION sum 15", "within one bucket"},
    {"TS.CREATERULE c a AGGREGATION sum 3", "within one bucket"},
    {"TS.CREATERULE b c AGGREGATION twa 20", "twa"},
    {"TS.CREATERULE a c AGGREGATION sum 1d TIMEZONE Europe/Atlantis", "time zone"},
    {"TS.CREATERULE a c AGGREGATION sum 1d TIMEZONE Europe/Berlin ZONERULES 1997", "time zone"},
};

TEST_CASE("time series: a refused write changes nothing") {
    SeriesRunner keel;
    keel.must(kSumRule);
    keel.must("TS.ALTER a RETENTION 50; TS.ADD a 100 nan");
    const auto state = [&] {
        return keel.content_hash("a") + keel.content_hash("b") + keel.content_hash("c") + keel.content_hash("k");
    };
    const std::string before = state();
    for (const auto& [command, error] : kRefusedWrites) {
        CAPTURE(command);
        CHECK_THAT(keel(command), Catch::StartsWith("-") && Catch::Contains(std::string{error}));
        CHECK(keel.effects.empty());
        CHECK(state() == before);
    }
}

TEST_CASE("time series: a chain has at most eight rules") {
    SeriesRunner keel;
    keel.must("TS.CREATE 0; TS.CREATE extra");
    for (int i = 1; i <= 8; ++i) {
        keel.run({"TS.CREATE", integer_text(i)});
        keel.run({"TS.CREATERULE", integer_text(i - 1), integer_text(i), "AGGREGATION", "sum", "10"});
    }
    keel.must("TS.MADD 0 1 5 0 10 0");
    CHECK(keel.text("8") == "0=5");
    CHECK_THAT(keel("TS.CREATERULE 8 extra AGGREGATION sum 10"), Catch::Contains("at most 8"));
    CHECK_THAT(keel("TS.CREATERULE extra 0 AGGREGATION sum 10"), Catch::Contains("at most 8"));
}

TEST_CASE("time series: a chain keeps no more than its retention needs") {
    SeriesRunner keel;
    keel.must(kSumRule);
    keel.must("TS.CREATERULE b c AGGREGATION avg 100; TS.ALTER a RETENTION 5; TS.ALTER b RETENTION 5");
    for (int time = 10; time < 5000; time += 10) keel.run({"TS.ADD", "a", integer_text(time), double_text(time / 7.0)});
    CHECK(keel.dump("a").size() + keel.dump("b").size() < 1500);
}

TEST_CASE("time series: rules survive RESTORE in any order, but not under another name") {
    SeriesRunner from;
    from.must(kSumRule);
    SeriesRunner to;
    const bool source_first = GENERATE(true, false);
    if (!source_first) to.restore("b", from.dump("b"));
    to.restore("a", from.dump("a"));
    to.must("TS.ADD a 2 2");
    if (source_first) to.restore("b", from.dump("b"));
    to.restore("copy", from.dump("a"));
    to.must("TS.ADD copy 10 0");
    CHECK(to.events() == Strings{"ts.add copy"});
    to.must("TS.ADD a 10 0");
    CHECK(to.events() == Strings{"ts.add:dest b", "ts.add a"});
    CHECK(to.text("b") == "0=3");
}

TEST_CASE("time series: a dump has the oldest format that holds the series") {
    SeriesRunner keel;
    const auto format = [&](Bytes key) {
        const auto id = __builtin_bswap64(load_le<std::uint64_t>(keel.dump(key).data() + 2));
        return module_name(id) + ' ' + std::to_string(id % 1024);
    };
    keel.must(kSumRule);
    keel.must("TS.CREATERULE b c AGGREGATION sum 100; TS.ADD k 1 nan; TS.ALTER c IGNORE 0 1");
    CHECK(Strings{format("a"), format("b"), format("c"), format("k")} ==
          Strings{"TSDB-TYPE 7", "keel-TSDB 1", "TSDB-TYPE 8", "TSDB-TYPE 9"});
    keel.must("TS.DELETERULE b c");
    CHECK(format("b") == "TSDB-TYPE 7");
    keel.must("TS.CREATERULE k c AGGREGATION sum 1d");
    CHECK(format("k") == "keel-TSDB 1");
    keel.must("TS.DELETERULE k c; TS.CREATERULE k c AGGREGATION sum 1d TIMEZONE Europe/Berlin");
    CHECK(format("k") == "keel-TSDB 2");
}

TEST_CASE("time series: a replica with other settings and another clock gets the same data") {
    SeriesRunner primary;
    primary.timeseries = {5000, 128, DuplicatePolicy::last, 3, "0.5", "avg:10m:1d;std.p:1s:0m:5m", false};
    SeriesRunner replica;
    replica.timeseries.compaction_policy = "max:1s:1d";
    replica.caller.is_obeyed = true;
    for (const Bytes command : {"TS.ADD a * 1 LABELS x y", "TS.INCRBY b 2", "TS.MADD a * 3 none 1 1 b * 4 a 1 1",
                                "TS.DECRBY a 1", "TS.CREATE c", "TS.ADD a * 7"}) {
        primary.advance_ms(7);
        primary.must(command);
        for (const std::string& replicated : primary.replicated()) replica.must(replicated);
    }
    CHECK(replica("DBSIZE") == ":7\r\n");
    for (const Bytes key : {"a", "b", "c", "a_AVG_10", "b_STD.P_1000_5"}) {
        REQUIRE(replica.series(key) != nullptr);
        CHECK(replica.content_hash(key) == primary.content_hash(key));
    }
    CHECK(replica("TS.MADD none 1 1") == "*1\r\n$-1\r\n");
}

}  // namespace
}  // namespace keel::timeseries
