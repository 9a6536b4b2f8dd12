// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voters.h"

#include <catch2/catch.hpp>

#include "replication/history.h"

namespace keel::repl {

namespace {

const std::string kA(40, 'a');
const std::string kB(40, 'b');
const std::string kC(40, 'c');

VoterRecord sample() {
    VoterRecord record;
    record.id = kA;
    record.epoch = 0x1f;
    record.candidate = kB;
    record.voters = {{0x1e, 2}, kC, true, {{kA, {"10.0.0.1", 6379}}, {kB, {"fe80::1", 6380}}}};
    return record;
}

}  // namespace

TEST_CASE("voters: synced offsets only grow, and malformed entries are skipped") {
    SyncedOffsets offsets = SyncedOffsets::parse(kA + ",2,10;x,1,1;" + kB + ",1;" + kC + ",1,ff");
    offsets.merge(SyncedOffsets::parse(kA + ",1,99;" + kC + ",2,1"));
    CHECK(offsets.text() == kA + ",2,10;" + kC + ",2,1");
    offsets.retain(sample().voters);
    CHECK(offsets.text() == kA + ",2,10");
}

TEST_CASE("voters: a loopback host does not replace one that other machines reach") {
    CHECK(updated_address({"10.0.0.1", 1}, {"10.0.0.2", 2}) == Address{"10.0.0.2", 2});
    CHECK(updated_address({"10.0.0.1", 1}, {"127.0.0.1", 2}) == Address{"10.0.0.1", 2});
    CHECK(updated_address({"127.0.0.1", 1}, {"::1", 1}) == Address{"::1", 1});
    CHECK(updated_address({"10.0.0.1", 1}, {"a;b", 0}) == Address{"10.0.0.1", 1});
}

TEST_CASE("history: two histories agree up to the earlier of their branches") {
    History one{kA};
    one.advance(100);
    History other = one;
    other.branch(kB, 1);
    other.advance(500);
    one.advance(20);
    CHECK(one.common_offset(other) == 100);
    CHECK(other.common_offset(one) == 100);
    CHECK(one.common_offset(one) == 120);
    CHECK(one.common_offset(History{kC}) == 0);
}

TEST_CASE("voters: a record is read as it was written") {
    VoterRecord record = sample();
    for (const bool clean : {false, true}) {
        if (clean) record.clean_end = LogEnd{0x1e, 5000};
        const auto read = VoterRecord::parse(record.text());
        REQUIRE(read);
        CHECK(read->text() == record.text());
        CHECK(read->voters == record.voters);
        CHECK(read->clean_end == record.clean_end);
    }
    VoterRecord fresh;
    fresh.id = kA;
    REQUIRE(VoterRecord::parse(fresh.text()));
    CHECK(!VoterRecord::parse(fresh.text())->voters.any());
}

TEST_CASE("voters: a record that is cut or damaged is none") {
    const std::string text = sample().text();
    for (std::size_t size = 0; size < text.size(); ++size) CHECK(!VoterRecord::parse(Bytes{text}.substr(0, size)));
    CHECK(!VoterRecord::parse(text + "x"));
    for (const Bytes line : {"id 7", "promised x", "promised 1 me", "voters", "clean 1", "later 1", ""}) {
        std::string other = text;
        other.insert(other.find("end\n"), std::string{line} + "\n");
        CHECK(!VoterRecord::parse(other));
    }
}

TEST_CASE("voters: a list names each server once, with an address") {
    CHECK(VoterList::parse("0,0,,0"));
    const std::string head = "1,1," + kC + ",1";
    CHECK(VoterList::parse(head + ";" + kA + ",1,h"));
    for (const Bytes bad : {",-1,h", ",65536,h", ",1,", ",1,a b", "a,1,h", ",1", ",1,h;x"}) {
        std::string text = head + ";";
        text += kA;
        text += bad;
        CHECK(!VoterList::parse(text));
    }
    CHECK(!VoterList::parse(head + ";" + kA + ",1,h;" + kA + ",2,h"));
    for (const Bytes bad : {"", "1,1", "x,1,,0", "1,1,group,1", "1,1,,2"}) CHECK(!VoterList::parse(bad));
}

TEST_CASE("voters: data of a later epoch is more complete, however short") {
    CHECK(LogEnd{2, 10} > LogEnd{1, 1000});
    CHECK(LogEnd{2, 11} > LogEnd{2, 10});
}

TEST_CASE("history: a replica that was away learns of the primaries in between") {
    History history{kA};
    history.begin(kA, 0, 1);
    history.advance(100);
    history.branch(kC, 1);  // as the primary is called now
    history.advance(50);
    history.note_part(kB, 2, 120);  // who led from 120 to 180
    CHECK(history.epoch() == 2);
    history.advance(50);
    history.note_part(kC, 3, 180);
    CHECK(history.epoch() == 3);
    CHECK(history.contains({kA, 120}));
    CHECK(!history.contains({kA, 121}));
    CHECK(history.contains({kB, 180}));
    CHECK(!history.contains({kB, 181}));
    CHECK(history.contains({kC, 200}));
}

}  // namespace keel::repl
