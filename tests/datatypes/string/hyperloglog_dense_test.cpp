// SPDX-License-Identifier: BSD-3-Clause
//
// The AVX2 and the portable loops over HyperLogLog registers, compared with a model that works bit by bit.
#include "datatypes/string/hyperloglog_dense.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <vector>

#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::string::hll {

namespace {

Unpacked random_registers(Random& random, std::uint64_t lowest, std::uint64_t values) {
    Unpacked out;
    for (std::uint8_t& value : out) value = static_cast<std::uint8_t>(lowest + random.below(values));
    return out;
}

// On the heap and of the exact size, so that AddressSanitizer sees an access outside it.
std::vector<char> packed_bit_by_bit(const Unpacked& registers) {
    std::vector<char> out(kPackedBytes);
    for (std::size_t bit = 0; bit < 6 * kRegisters; ++bit)
        out[bit / 8] = static_cast<char>(out[bit / 8] | (registers[bit / 6] >> (bit % 6) & 1) << (bit % 8));
    return out;
}

}  // namespace

TEST_CASE("hyperloglog: every variant packs, merges and counts registers like the model") {
    const Simd simd = GENERATE(Simd::portable, Simd::best);
    const std::uint64_t lowest = GENERATE(0U, 3U, 58U, 63U);
    const std::uint64_t values = std::min<std::uint64_t>(GENERATE(1U, 6U, 64U), 64 - lowest);
    CAPTURE(test_seed(), simd, lowest, values);
    Random random{test_seed()};
    Unpacked registers = random_registers(random, lowest, values);
    if (values > 1) registers[random.below(kRegisters)] = 63;

    std::vector<char> packed(kPackedBytes, '\x55');
    pack_registers(registers, packed.data(), simd);
    REQUIRE((packed == packed_bit_by_bit(registers)));

    Unpacked merged = random_registers(random, 0, 32);
    Unpacked expected = merged;
    Histogram histogram{};
    for (std::size_t i = 0; i < kRegisters; ++i) {
        expected[i] = std::max(expected[i], registers[i]);
        ++histogram[registers[i]];
    }
    merge_packed(merged, packed.data(), simd);
    CHECK((merged == expected));
    CHECK(histogram_of(registers, simd) == histogram);
}

}  // namespace keel::string::hll
