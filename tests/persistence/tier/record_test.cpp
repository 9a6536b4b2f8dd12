// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/record.h"

#include <catch2/catch.hpp>
#include <string>

namespace keel::tier {
namespace {

struct TierSegment {
    explicit TierSegment(bool encrypted) : is_encrypted(encrypted) {
        cold::usage.add_segment(0);
        begin_generation(0, is_encrypted);
    }
    void append(Bytes key, Bytes envelope) {
        const Record record{3, key, envelope, bytes.size(), is_encrypted};
        bytes.resize(record.location().end());
        encode_record(record, bytes.data() + record.offset);
    }

    bool is_encrypted;
    std::string bytes;
};

bool is_tier_record(std::string bytes, std::uint64_t offset = 0) { return decode_record(bytes, offset).has_value(); }

TEST_CASE("tier record: each flipped bit and each truncation is detected") {
    TierSegment segment{GENERATE(false, true)};
    segment.append("the key", "an envelope");
    for (const Bytes text : {"the key", "an envelope"})
        CHECK((segment.bytes.find(text) == Bytes::npos) == segment.is_encrypted);
    for (std::size_t bit = 0; bit < 8 * segment.bytes.size(); ++bit) {
        std::string damaged = segment.bytes;
        damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ 1 << bit % 8);
        CHECK_FALSE(is_tier_record(damaged));
        CHECK_FALSE(is_tier_record(segment.bytes.substr(0, bit / 8)));
    }
    const Result<Record> intact = decode_record(segment.bytes, 0);
    REQUIRE(intact);
    CHECK((intact->database_id == 3 && intact->key == "the key" && intact->envelope == "an envelope"));
}

TEST_CASE("tier record: one from another place or an earlier use of the segment is invalid") {
    TierSegment segment{GENERATE(false, true)};
    segment.append("", "x");
    CHECK(is_tier_record(segment.bytes));
    CHECK_FALSE(is_tier_record(segment.bytes, 4096));
    begin_generation(0, segment.is_encrypted);
    CHECK_FALSE(is_tier_record(segment.bytes));
}

TEST_CASE("tier record: writing the same one to the same place gives another ciphertext") {
    TierSegment segment{true};
    segment.append("key", "an envelope");
    const std::string first = std::exchange(segment.bytes, {});
    segment.append("key", "an envelope");
    CHECK(first.substr(32) != segment.bytes.substr(32));
}

TEST_CASE("tier record: those behind padding and damage are found") {
    TierSegment segment{GENERATE(false, true)};
    segment.append("a", "1");
    segment.bytes.resize(4096);
    segment.append("b", std::string(500, '2'));
    segment.append("c", "3");
    if (segment.is_encrypted)
        ++segment.bytes[4096 + 24];  // its length now covers the start of the next record
    else
        segment.bytes[4096 + 16] = 0;  // its length
    const std::vector<Record> records = decode_segment(segment.bytes, 0);
    REQUIRE(records.size() == 2);
    CHECK((records[0].key == "a" && records[1].key == "c"));
}

}  // namespace
}  // namespace keel::tier
