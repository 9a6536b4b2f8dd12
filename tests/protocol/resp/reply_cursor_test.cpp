// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/resp/reply_cursor.h"

#include <catch2/catch.hpp>

#include <limits>
#include <string>

namespace keel {

TEST_CASE("reply cursor: reads the values of both protocols") {
    ReplyCursor in{"%4\r\n$3\r\na\r\n\r\n:-7\r\n,-inf\r\n$3\r\n1.5\r\n_\r\n$-1\r\n*1\r\n~0\r\n+OK\r\n"};
    CHECK(in.aggregate() == 8);
    CHECK_FALSE(in.accept_null());
    CHECK(in.text() == "a\r\n");
    CHECK(in.integer() == -7);
    CHECK(in.number() == -std::numeric_limits<double>::infinity());
    CHECK(in.number() == 1.5);
    CHECK(in.accept_null());
    CHECK(in.accept_null());
    CHECK(in.raw() == "*1\r\n~0\r\n");
    CHECK(in.text() == "OK");
    CHECK_FALSE(in.has_failed());
}

TEST_CASE("reply cursor: reads nothing after a wrong type or a length beyond the input") {
    for (const Bytes input : {"", ":1\r\n:1\r\n", "*9\r\n:1\r\n", "*1\r\n$9\r\n:1\r\n", "*2\r\n+x\r\n:1\r\n"}) {
        ReplyCursor in{input};
        in.aggregate();
        CHECK(in.integer() == 0);
        CHECK(in.has_failed());
        CHECK(in.raw().empty());
    }
}

TEST_CASE("reply framer: finds the end of a reply that is split at any byte") {
    const std::string reply = "*3\r\n%1\r\n$2\r\n\r\n\r\n#t\r\n*-1\r\n$0\r\n\r\n";
    const std::string stream = reply + "+next\r\n";
    for (std::size_t split = 0; split < reply.size(); ++split) {
        ReplyFramer framer;
        const std::size_t first = framer.feed(Bytes{stream}.substr(0, split));
        CHECK_FALSE(framer.is_complete());
        CHECK(first + framer.feed(Bytes{stream}.substr(first)) == reply.size());
        CHECK(framer.is_complete());
    }
}

TEST_CASE("reply framer: rejects unknown types and invalid lengths") {
    for (const Bytes input : {"\r\n", "?\r\n", ">1\r\n", "+a\rb", "$-2\r\n", "%9223372036854775808\r\n"}) {
        ReplyFramer framer;
        CHECK(framer.feed(input) <= input.size());
        CHECK(framer.has_failed());
    }
}

}  // namespace keel
