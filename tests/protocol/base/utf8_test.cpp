// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/utf8.h"

#include <catch2/catch.hpp>

TEST_CASE("utf8: quoting keeps valid characters, and escapes everything else") {
    const auto quote = [](keel::Bytes text) {
        std::string out;
        keel::append_quoted_utf8(out, text);
        return out;
    };
    CHECK(quote("") == R"("")");
    CHECK(quote("caf\xc3\xa9 \xf0\x9f\x94\x91") == "\"caf\xc3\xa9 \xf0\x9f\x94\x91\"");
    CHECK(quote("a\"b\\") == R"("a\"b\\")");
    CHECK(quote(keel::Bytes{"\0\n\x7f", 3}) == R"("\\x00\\x0a\\x7f")");
    CHECK(quote("\xed\xa0\x80z\xc3") == R"("\\xed\\xa0\\x80z\\xc3")");
}
