// SPDX-License-Identifier: BSD-3-Clause
//
// The records of atomic slot migrations, which are read from files and from the replication stream.
#include "cluster/atomic/ledger.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

namespace {

using keel::cluster::MigrationLedger;
using keel::cluster::MigrationRecord;

std::string record_name() { return "0123456789abcdef0123456789abcdef01234567"; }
std::string record_peer() { return "fedcba9876543210fedcba9876543210fedcba98"; }

std::string record_text(const std::string& step, const std::string& kind, const std::string& ranges) {
    return record_name() + " " + step + " " + record_peer() + " " + kind + " " + ranges;
}

MigrationRecord parsed_record(const std::string& text) {
    const auto record = MigrationRecord::parse(text);
    REQUIRE(record.has_value());
    return record.value_or(MigrationRecord{});
}

}  // namespace

TEST_CASE("migration record: all fields are parsed") {
    const MigrationRecord record = parsed_record(record_text("granted", "voters", "0-99,16383-16383"));
    CHECK(record.name == record_name());
    CHECK(record.step == MigrationRecord::Step::granted);
    CHECK(record.peer == record_peer());
    CHECK(record.kind == keel::cluster::PeerKind::voters);
    CHECK(record.slots.count() == 101);
    CHECK(record.slots.test(99));
    CHECK(record.slots.test(16383));
    CHECK_FALSE(record.is_import());
}

TEST_CASE("migration record: each step and peer kind is written as it was read") {
    for (const char* const step : {"importing", "committed", "granted", "released", "finished"}) {
        for (const char* const kind : {"other", "keel", "voters"}) {
            const std::string text = record_text(step, kind, "5-5,63-64,16000-16383");
            CHECK(parsed_record(text).text() == text);
        }
    }
}

TEST_CASE("migration record: Valkey's records may lack the peer and the slots") {
    const MigrationRecord record = parsed_record(record_name() + " finished - other ");
    CHECK(record.peer == "-");
    CHECK(record.slots.empty());
}

TEST_CASE("migration record: malformed text is refused") {
    CHECK_FALSE(MigrationRecord::parse(""));
    CHECK_FALSE(MigrationRecord::parse(record_name() + " granted " + record_peer()));
    CHECK_FALSE(MigrationRecord::parse("short granted " + record_peer() + " keel 0-1"));
    CHECK_FALSE(MigrationRecord::parse(record_name() + " granted short keel 0-1"));
    CHECK_FALSE(MigrationRecord::parse(record_text("paused", "keel", "0-1")));
    CHECK_FALSE(MigrationRecord::parse(record_text("granted", "redis", "0-1")));
    for (const char* const ranges :
         {"7", "7-", "-1-7", "8-7", "0-16384", "0-4294967297", "0-1,,3-4", "0-1 3-4", "a-b"}) {
        CAPTURE(ranges);
        CHECK_FALSE(MigrationRecord::parse(record_text("granted", "keel", ranges)));
    }
}

TEST_CASE("migration ledger: a record replaces the previous one, and finished removes it") {
    MigrationLedger ledger;
    std::vector<std::string> replaced;
    ledger.set_listener([&](const MigrationRecord* previous, const MigrationRecord& /*next*/) {
        replaced.push_back(previous != nullptr ? previous->text() : "none");
    });
    const std::string importing = record_text("importing", "keel", "0-1");
    const std::string committed = record_text("committed", "keel", "0-1");
    ledger.apply(parsed_record(importing));
    ledger.apply(parsed_record(committed));
    REQUIRE(ledger.records().size() == 1);
    CHECK(ledger.records().at(record_name()).text() == committed);
    ledger.apply(parsed_record(record_text("finished", "keel", "0-1")));
    CHECK(ledger.records().empty());
    CHECK(ledger.version() == 3);
    CHECK(replaced == std::vector<std::string>{"none", importing, committed});
}
