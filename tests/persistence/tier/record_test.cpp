// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/record.h"

#include <catch2/catch.hpp>
#include <string>

namespace keel::tier {
namespace {

void append_tier_record(std::string& segment, Bytes key, Bytes envelope) {
    cold::usage.add_segment(0);
    const Record record{3, key, envelope, segment.size()};
    segment.resize(record.location().end());
    encode_record(record, segment.data() + record.offset);
}

TEST_CASE("tier record: each flipped bit and each truncation is detected") {
    std::string bytes;
    append_tier_record(bytes, "key", "an envelope");
    const Result<Record> intact = decode_record(bytes, 0);
    REQUIRE(intact);
    CHECK((intact->database_id == 3 && intact->key == "key" && intact->envelope == "an envelope"));
    for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
        std::string damaged = bytes;
        damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ 1 << bit % 8);
        CHECK_FALSE(decode_record(damaged, 0));
        CHECK_FALSE(decode_record(bytes.substr(0, bit / 8), 0));
    }
}

TEST_CASE("tier record: one from another place or an earlier use of the segment is invalid") {
    std::string bytes;
    append_tier_record(bytes, "", "x");
    CHECK(decode_record(bytes, 0));
    CHECK_FALSE(decode_record(bytes, 4096));
    ++cold::usage.segment(0).generation;
    CHECK_FALSE(decode_record(bytes, 0));
}

TEST_CASE("tier record: those behind padding and damage are found") {
    std::string bytes;
    append_tier_record(bytes, "a", "1");
    bytes.resize(4096);
    append_tier_record(bytes, "b", std::string(500, '2'));
    append_tier_record(bytes, "c", "3");
    bytes[4096 + 16] = 0;  // its length
    const std::vector<Record> records = decode_segment(bytes, 0);
    REQUIRE(records.size() == 2);
    CHECK((records[0].key == "a" && records[1].key == "c"));
}

}  // namespace
}  // namespace keel::tier
