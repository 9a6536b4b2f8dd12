// SPDX-License-Identifier: BSD-3-Clause
//
// Records, greetings and parts. Their bytes are in files and on links: a change needs a new kFormatVersion.
#include <fmt/core.h>

#include <catch2/catch.hpp>

#include "replication/sites/link.h"

namespace keel::sites {

namespace {

std::string site_hex(Bytes bytes) {
    std::string hex;
    for (const char byte : bytes) hex += fmt::format("{:02x}", static_cast<unsigned char>(byte));
    return hex;
}

// One record of each kind, and each kind of change.
void write_sample_records(Site& site) {
    REQUIRE(site.admit(2, "us", 0));
    REQUIRE(site.admit(3, "ap", 0));
    site.record({.key = "k", .value = "v", .expiry_ms = 300, .sets_expiry = true}, 0);
    site.record_expiry("k", 300, 0);
    site.record({.op = Op::add, .type = CellType::hash, .key = "k", .cell = "f", .delta = -2, .sets_expiry = true}, 0);
    site.record({.op = Op::remove, .type = CellType::set, .key = "ks", .cell = "m"}, 0);
    site.record({.type = CellType::zset, .key = "kz", .cell = "m", .value = "1.5"}, 0);
    site.record({.op = Op::ttl, .key = "kz", .sets_expiry = true}, 0);
    site.record({.op = Op::clear, .key = "kz"}, 0);
    site.commit();
    REQUIRE(site.forget("ap", 0));
    site.heartbeat(0);
}

}  // namespace

TEST_CASE("site format: the bytes of version 1 are frozen, and load") {
    Site site{Group{1, "eu", {"k"}, 16}};
    write_sample_records(site);
    std::vector<std::string> parts;
    std::unique_ptr<Site> loaded;
    REQUIRE(site.save()([&](Bytes part) {
        parts.push_back(site_hex(part));
        REQUIRE(Site::load(loaded, part));
        return Status{};
    }));
    REQUIRE(parts.size() == 2);
    CHECK(parts[0] ==
          "01470100000001016b0301000000026575160000000000000010000000000000001200000000000000d9cb977900010300000002"
          "00000002757312000000000000001200000000000000100000000000000000000000000003000000026170130000000000000013"
          "0000000000000010000000000000000000000001000111000000000000000100000010000000000000004b06f4bc");
    CHECK(parts[1] ==
          "014a11000000000000000100000000000000040800000000000000001200000000000000010000004b06f4bc0207020000000275"
          "731300000000000000010000000f95ecb602070300000002617014000000000000000100000002e4a6210031c0016bac02000176"
          "2401140000000000000001000000aa0101660311026b7300016d18026b7a00016d03312e35a50023011500000000000000010000"
          "007825a8cc0304030000001600000000000000010000008f86350701081200000000000000");
    CHECK(site_hex(Greeting::of(*loaded, loaded->group().vector()).encode()) ==
          "01010000000100000010000000000000000316000000000000000100000012000000000000000200000013000000000000000300"
          "0000000111000000000000000100000010000000000000004b06f4bc");
    CHECK(loaded->history().key_count() == 3);
}

TEST_CASE("site format: another version is refused") {
    CHECK_FALSE(parse_part("\2L"));
    const std::string greeting = "\2" + Greeting{}.encode().substr(1);
    Bytes input = greeting;
    CHECK_FALSE(Greeting::take(input));
}

TEST_CASE("site records: a truncated record is refused") {
    std::string bytes;
    Record{{7, 1}, 9, RecordKind::changes, "body"}.append_to(bytes);
    for (std::size_t size = 0; size <= bytes.size(); ++size) {
        Bytes input = Bytes{bytes}.substr(0, size);
        CHECK(Record::take(input).has_value() == (size == bytes.size()));
    }
}

TEST_CASE("site records: impossible changes are refused") {
    const auto is_valid = [](const Change& change) {
        ChangeWriter writer;
        writer.add(change, 7);
        return Record{.stamp = {7, 1}, .body = writer.body()}.has_valid_changes(5);
    };
    CHECK(is_valid({.type = CellType::zset, .value = "-inf"}));
    CHECK_FALSE(is_valid({.type = CellType::zset, .value = "nan"}));
    CHECK_FALSE(is_valid({.op = Op::remove, .type = CellType::string}));
    CHECK_FALSE(is_valid({.op = Op::add, .type = CellType::set}));
    CHECK_FALSE(is_valid({.op = Op::ttl, .expiry_ms = -2, .sets_expiry = true}));
    CHECK(is_valid({.op = Op::expire, .place = Stamp::end_of(5)}));
    CHECK_FALSE(is_valid({.op = Op::expire, .place = {5, 1}}));
    CHECK_FALSE(is_valid({.op = Op::expire, .place = {7, 2}}));
}

TEST_CASE("site records: a stamp or frontier that the site could not continue from is refused") {
    const auto is_valid = [](Time time, Time frontier) {
        std::string body;
        WireWriter{body}.fixed(frontier);
        return Group{1, "eu", {"k"}, 16}.check({{time, 1}, 0, RecordKind::heartbeat, body}).has_value();
    };
    CHECK(is_valid(20, 16));
    CHECK_FALSE(is_valid(20, 17));
    CHECK_FALSE(is_valid(kMaxTime, 16));
}

}  // namespace keel::sites
