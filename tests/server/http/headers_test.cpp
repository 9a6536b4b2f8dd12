// SPDX-License-Identifier: BSD-3-Clause
#include "server/http/headers.h"

#include <catch2/catch.hpp>

TEST_CASE("http headers: basic credentials are split at the first colon") {
    const auto parsed = [](keel::Bytes value) {
        const auto credentials = keel::parse_basic_authorization(value);
        return credentials ? credentials->user + " / " + credentials->password : "invalid";
    };
    CHECK(parsed("Basic YTpi") == "a / b");
    CHECK(parsed("basic  YTpiOg==") == "a / b:");
    CHECK(parsed("Basic OmI=") == " / b");
    for (const keel::Bytes value : {"", "Basic", "Basic ", "Basic YTp", "Basic YWJj", "Basic Y=pi",
                                    "Basic Y===", "Basic YT!i", "Basic YTpi    ", "Bearer YTpi"})
        CHECK(parsed(value) == "invalid");
}

TEST_CASE("http headers: only addresses and localhost need no name server") {
    for (const keel::Bytes host : {"", "localhost", "LOCALHOST:9121", "127.0.0.1:80", "[::1]", "[::1]:9121"})
        CHECK(keel::is_address_or_localhost(host));
    for (const keel::Bytes host :
         {"example.com", "localhost.example.com", "127.0.0.1.example.com:80", "[", "[x]", ":80"})
        CHECK_FALSE(keel::is_address_or_localhost(host));
}
