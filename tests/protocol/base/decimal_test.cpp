// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/decimal.h"

#include <charconv>
#include <cmath>

#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel {

TEST_CASE("decimal: the shortest digits are those of to_chars") {
    CAPTURE(test_seed());
    Random random{test_seed()};
    for (int exponent = -17; exponent < 52; ++exponent) {
        for (int i = 0; i < 200; ++i) {
            const double any = std::ldexp(1 + random.unit(), exponent);
            const double power = std::ldexp(1, exponent);
            const double scale = std::pow(10, i % 10);
            for (const double value : {any, double{static_cast<float>(any)}, std::round(any * scale) / scale, power,
                                       std::nextafter(power, 0.0), std::nextafter(power, 2 * power)}) {
                const std::optional<Decimal> decimal = shortest_decimal(value);
                int unused = 0;
                if (value < kMinShortestDecimal || std::frexp(value, &unused) == 0.5) {
                    REQUIRE(!decimal);
                    continue;
                }
                char text[kDecimalBufferBytes];
                std::string expected{text, std::to_chars(text, std::end(text), value, std::chars_format::fixed).ptr};
                if (std::trunc(value) == value) expected += ".0";
                REQUIRE(std::string{text, write_decimal(text, decimal.value())} == expected);
            }
        }
    }
}

TEST_CASE("decimal: digits are counted at every power of ten") {
    CHECK(count_digits(0) == 1);
    CHECK(count_digits(~std::uint64_t{0}) == 20);
    for (unsigned zeros = 1; zeros < 20; ++zeros) {
        CHECK(count_digits(kPowersOf<10, 20>[zeros] - 1) == zeros);
        CHECK(count_digits(kPowersOf<10, 20>[zeros]) == zeros + 1);
    }
}

}  // namespace keel
