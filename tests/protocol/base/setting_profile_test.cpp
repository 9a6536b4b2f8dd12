// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/setting_profile.h"

#include <catch2/catch.hpp>

namespace keel::profile {
namespace {

Profile with_stores(int count, Kind kind = Kind::essential) {
    Members members;
    for (int i = 0; i < count; ++i) members["store" + std::to_string(i)].text = escape("a b,;\r\n\xff");
    return parse(encode({{"stores", with_members(kind, members)}})).value_or(Profile{});
}

TEST_CASE("setting profile: the text and the digest are the same in all releases") {
    CHECK(encode({{"a", yes_or_no(true)}, {"b", count_of(3)}}) == "a,p,yes,1;b,p,3,3");
    CHECK(digest("a") == 0xaf63dc4c8601ec8c);
    CHECK(escape("u:/%\n") == "u:%2F%25%0A");
}

TEST_CASE("setting profile: invalid text is rejected") {
    for (const Bytes text : {"", ";", "a,p,1", "a,,1,1", "a,p,1,x", "a,p,1,1,m", "a,p,1,1;a,p,1,1", "a,p,\n,1"})
        CHECK_FALSE(parse(text));
    CHECK_FALSE(parse(std::string(kMaxTextBytes, 'a') + ",p,1,1"));
}

TEST_CASE("setting profile: a missing member differs, but a missing or allowed setting does not") {
    CHECK(compare(with_stores(2), with_stores(1)).at(0).member == "store1");
    CHECK(compare(with_stores(1), with_stores(0)).at(0).prevents_promotion());
    CHECK_FALSE(compare(with_stores(1), with_stores(2)).at(0).prevents_promotion());
    CHECK(compare(with_stores(1), {{"a", count_of(1)}}).empty());
    CHECK(compare(with_stores(1), with_stores(0, Kind::allowed)).empty());
}

TEST_CASE("setting profile: members that do not fit are compared by their digest") {
    CHECK(with_stores(1000).at("stores").members.empty());
    CHECK(compare(with_stores(1000), with_stores(1000)).empty());
    for (const int count : {0, 1, 999})
        CHECK(compare(with_stores(1000), with_stores(count)).at(0).prevents_promotion());
}

}  // namespace
}  // namespace keel::profile
