// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/compact_text.h"

#include <catch2/catch.hpp>

#include "datatypes/json/parser.h"
#include "datatypes/json/printer.h"

namespace keel::json {

TEST_CASE("json: a byte is escaped in any position of a string") {
    for (unsigned byte = 0; byte < 256; ++byte) {
        const char c = static_cast<char>(byte);
        const std::size_t named = Bytes{"\b\f\n\r\t\"\\"}.find(c);
        std::string escape = byte < ' ' ? fmt::format("\\u{:04x}", byte) : std::string{c};
        if (named != Bytes::npos) escape = {'\\', "bfnrt\"\\"[named]};
        for (const std::size_t size : {1U, 3U, 4U, 7U, 8U, 17U}) {
            for (std::size_t position = 0; position < size; ++position) {
                std::string text(size, '!');
                text[position] = c;
                const std::string printed = to_text(Value::string(text).node());
                REQUIRE(printed == '"' + text.replace(position, 1, escape) + '"');
            }
        }
    }
}

TEST_CASE("json: the longest texts of each encoding fit into the reserved space") {
    const std::string element =
        GENERATE("false", R"("\u0001\u0001\u0001")", "-0.0000127", "-1.27e-13", "0.00001", "9.9e-6", "0.0", "-0.0",
                 "-128.0", "-2147483.648", "8388.608", "-0.000012345678987912833", "4503599627370497.0", "1e16", "0.5",
                 "-9223372036854775808", "18446744073709551615", "{}", R"({"":[]})");
    std::string text = "[" + element;
    for (int i = 1; i < 200; ++i) text += "," + element;
    text += "]";
    const Value value = *parse(text);
    const std::size_t space = max_text_bytes(value.node().encoded().size());
    std::string out(2 * space, '?');
    CHECK(std::string{out.data(), write_compact(out.data(), value.node())} == text);
    CHECK(out.find_last_not_of('?') < space);
}

}  // namespace keel::json
