// SPDX-License-Identifier: BSD-3-Clause
#include "server/script/number_text.h"

#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::script {

TEST_CASE("script: numbers are formatted as by printf") {
    CAPTURE(test_seed());
    Random random{test_seed()};
    for (int i = 0; i < 5000; ++i) {
        const int precision = i % 2 == 0 ? kLuaPrecision : 1 + static_cast<int>(random.below(kLuaPrecision));
        const double power = std::pow(10, static_cast<int>(random.below(24)) - 7);
        const double tie =
            static_cast<double>(10 * random.below(kPowersOf<10, 20>[static_cast<unsigned>(precision)]) + 5);
        for (const double value : {power, power - 0.5, std::nextafter(power, 0.0), -power * random.unit(), tie / power,
                                   std::round(power * random.unit()) / 8, std::bit_cast<double>(random.next()), -0.0,
                                   -HUGE_VAL, -std::nan("")}) {
            char expected[64];
            std::snprintf(expected, sizeof expected, "%.*g", precision, value);
            NumberBuffer buffer;
            REQUIRE(std::string{format_number(buffer, value, precision)} == expected);
        }
    }
}

TEST_CASE("script: numbers are read as by strtod") {
    for (const char* text : {"0",
                             "-0,",
                             "007",
                             "12]",
                             "1.5e3}",
                             "1e",
                             "1e+",
                             "1.",
                             "-.5",
                             "-",
                             "+1",
                             "0x1F",
                             "-0X.8p1",
                             "0x",
                             "1x",
                             "1e999",
                             "-1e-999",
                             "4.9e-324",
                             "inf",
                             "-Infinity",
                             "nan(7)",
                             "9007199254740993",
                             "0.1234567890123456789012"}) {
        CAPTURE(text);
        char* end = nullptr;
        const double expected = std::strtod(text, &end);
        double value = 0;
        CHECK(text + read_number(text, value) == static_cast<const void*>(end));
        CHECK(std::bit_cast<std::uint64_t>(value) == std::bit_cast<std::uint64_t>(expected));
    }
}

}  // namespace keel::script
