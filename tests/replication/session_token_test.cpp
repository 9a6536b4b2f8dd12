// SPDX-License-Identifier: BSD-3-Clause
#include "replication/session_token.h"

#include <catch2/catch.hpp>
#include <string>

using keel::repl::History;
using keel::repl::LogEnd;
using keel::repl::Reach;
using keel::repl::SessionToken;

TEST_CASE("session token: merging keeps the later position of each shard") {
    SessionToken token;
    REQUIRE(token.add("k1:bbbbbbbb:2:ff,k1:aaaaaaaa:1:5"));
    REQUIRE(token.add("k1:bbbbbbbb:3:1,k1:aaaaaaaa:1:4"));
    CHECK(token.text() == "k1:aaaaaaaa:1:5,k1:bbbbbbbb:3:1");
    CHECK(token.position_of(std::string(40, 'b')) == LogEnd{3, 1});
    CHECK(!token.position_of(std::string(40, 'c')));
}

TEST_CASE("session token: malformed and oversized tokens are refused") {
    for (const char* text : {"", ",", "k1", "k2:aaaaaaaa:1:1", "k1:aaaaaaa:1:1", "k1:AAAAAAAA:1:1", "k1:aaaaaaaa:0:1",
                             "k1:aaaaaaaa:1", "k1:aaaaaaaa:1:-1", "k1:aaaaaaaa:1:1:1", "k1:aaaaaaaa:1:1,",
                             "k1:aaaaaaaa:1:1 ", "k1:aaaaaaaa:1:10000000000000000"}) {
        CAPTURE(text);
        CHECK(!SessionToken{}.add(text));
    }
    SessionToken token;
    for (std::size_t i = 0; i < SessionToken::kMaxShards; ++i)
        REQUIRE(token.add("k1:" + std::to_string(10'000'000 + i) + ":1:1"));
    CHECK(!token.add("k1:aaaaaaaa:1:1"));
}

TEST_CASE("session token: a position is lost if its epoch ended before it, or is not in the history") {
    History history{std::string(40, '1')};
    history.begin(std::string(40, '1'), 0, 2);
    history.advance(100);
    history.branch(std::string(40, '2'), 5);
    history.advance(50);
    CHECK(locate(history, {2, 100}) == Reach::reached);
    CHECK(locate(history, {2, 101}) == Reach::lost);
    CHECK(locate(history, {1, 1}) == Reach::lost);
    CHECK(locate(history, {3, 100}) == Reach::lost);
    CHECK(locate(history, {5, 150}) == Reach::reached);
    CHECK(locate(history, {5, 151}) == Reach::behind);
    CHECK(locate(history, {6, 1}) == Reach::behind);
}
