// SPDX-License-Identifier: BSD-3-Clause
//
// The messages and the comparison rule of SITE VERIFY.
#include "replication/sites/key_digests.h"

#include <catch2/catch.hpp>

namespace keel::sites {

TEST_CASE("sites: digests are compared only for stable keys and overlapping intervals") {
    const KeyDigests own{10, 20, {7}};
    const auto is_compared = [&own](const KeyDigests& other) {
        CHECK(own.can_compare(other, 0) == other.can_compare(own, 0));
        return own.can_compare(other, 0);
    };
    CHECK(is_compared({20, 30, {8}}));
    CHECK(is_compared({10, 20, {KeyDigests::kAbsent}}));
    CHECK_FALSE(is_compared({21, 30, {8}}));
    CHECK_FALSE(is_compared({10, 20, {KeyDigests::kUnstable}}));
}

TEST_CASE("sites: a message of SITE VERIFY is accepted only at its exact length") {
    const auto check_lengths = []<typename Message>(const Message& message) {
        const std::string bytes = message.encode();
        for (std::size_t size = 0; size <= bytes.size() + 1; ++size)
            REQUIRE(Message::decode((bytes + "x").substr(0, size)).has_value() == (size == bytes.size()));
        CHECK(Message::decode(bytes)->encode() == bytes);
    };
    check_lengths(KeyBatch{5, {"", "s:key"}});
    check_lengths(KeyDigests{10, 20, {KeyDigests::kAbsent, 7}});
}

}  // namespace keel::sites
