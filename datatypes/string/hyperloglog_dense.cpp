// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/string/hyperloglog_dense.h"

#include <algorithm>

#if defined(KEEL_AVX2)
#include <immintrin.h>
#endif

namespace keel::string::hll {

namespace {

// The portable loops start at register `first`, so that they can also finish the work of the AVX2 loops.
void merge_from(std::size_t first, Unpacked& registers, const char* packed) {
    const auto* in = reinterpret_cast<const std::uint8_t*>(packed) + first / 4 * 3;
    for (std::size_t index = first; index < kRegisters; index += 4, in += 3) {
        const unsigned bits = in[0] | unsigned{in[1]} << 8 | unsigned{in[2]} << 16;
        for (std::size_t i = 0; i < 4; ++i)
            registers[index + i] = std::max(registers[index + i], static_cast<std::uint8_t>(bits >> (6 * i) & 63));
    }
}

void pack_from(std::size_t first, const Unpacked& registers, char* packed) {
    packed += first / 4 * 3;
    for (std::size_t index = first; index < kRegisters; index += 4, packed += 3) {
        unsigned bits = 0;
        for (std::size_t i = 0; i < 4; ++i) bits |= unsigned{registers[index + i]} << (6 * i);
        for (std::size_t i = 0; i < 3; ++i) packed[i] = static_cast<char>(bits >> (8 * i) & 255);
    }
}

Histogram histogram_portable(const Unpacked& registers) {
    std::array<Histogram, 4> parts{};  // consecutive increments of one counter would wait for each other
    for (std::size_t index = 0; index < kRegisters; index += 4) {
        for (std::size_t i = 0; i < 4; ++i) ++parts[i][registers[index + i]];
    }
    for (std::size_t value = 0; value < 64; ++value)
        parts[0][value] += parts[1][value] + parts[2][value] + parts[3][value];
    return parts[0];
}

#if defined(KEEL_AVX2)
// A step handles 32 registers in 24 bytes, but accesses 28 bytes. The last step is therefore left to the portable loop.
constexpr std::size_t kVectorRegisters = kRegisters - 32;

KEEL_AVX2 __m256i load_registers(const Unpacked& registers, std::size_t index) {
    return _mm256_loadu_si256(reinterpret_cast<const __m256i*>(&registers[index]));
}

KEEL_AVX2 void merge_avx2(Unpacked& registers, const char* packed) {
    // Each 16-bit lane receives the 12 bits of two registers: in bits 0 to 11 (even lanes) or 4 to 15 (odd lanes).
    const __m256i spread =
        _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 1, 2, 3, 4, 4, 5, 6, 7, 7, 8, 9, 10, 10, 11));
#pragma GCC unroll 4
    for (std::size_t index = 0; index < kVectorRegisters; index += 32, packed += 24) {
        const __m256i bytes = _mm256_shuffle_epi8(_mm256_loadu2_m128i(reinterpret_cast<const __m128i*>(packed + 12),
                                                                      reinterpret_cast<const __m128i*>(packed)),
                                                  spread);
        const __m256i pairs = _mm256_blend_epi16(bytes, _mm256_srli_epi16(bytes, 4), 0xAA);
        const __m256i values =
            _mm256_or_si256(_mm256_and_si256(pairs, _mm256_set1_epi16(0x003F)),
                            _mm256_and_si256(_mm256_slli_epi16(pairs, 2), _mm256_set1_epi16(0x3F00)));
        _mm256_storeu_si256(reinterpret_cast<__m256i*>(&registers[index]),
                            _mm256_max_epu8(values, load_registers(registers, index)));
    }
}

KEEL_AVX2 void pack_avx2(const Unpacked& registers, char* packed) {
    const __m256i gather =
        _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1));
    for (std::size_t index = 0; index < kVectorRegisters; index += 32, packed += 24) {
        const __m256i pairs = _mm256_maddubs_epi16(load_registers(registers, index), _mm256_set1_epi16(64 << 8 | 1));
        const __m256i bytes = _mm256_shuffle_epi8(_mm256_madd_epi16(pairs, _mm256_set1_epi32(4096 << 16 | 1)), gather);
        _mm_storeu_si128(reinterpret_cast<__m128i*>(packed), _mm256_castsi256_si128(bytes));
        _mm_storeu_si128(reinterpret_cast<__m128i*>(packed + 12), _mm256_extracti128_si256(bytes, 1));
    }
}

KEEL_AVX2 std::uint32_t sum_bytes(__m256i bytes) {
    const __m256i sums = _mm256_sad_epu8(bytes, _mm256_setzero_si256());
    const __m128i halves = _mm_add_epi64(_mm256_castsi256_si128(sums), _mm256_extracti128_si256(sums, 1));
    return static_cast<std::uint32_t>(_mm_cvtsi128_si32(halves) + _mm_extract_epi32(halves, 2));
}

// Counts the values `first` to `first + 3` in a block. Returns how many registers have one of them.
constexpr std::size_t kHistogramBlock = 2048;
KEEL_AVX2 std::size_t count_four_values(const Unpacked& registers, std::size_t block, unsigned first, Histogram& out) {
    __m256i counts[4] = {};
    for (std::size_t index = block; index < block + kHistogramBlock; index += 32) {
        const __m256i values = load_registers(registers, index);
        for (unsigned i = 0; i < 4; ++i) {
            const __m256i wanted = _mm256_set1_epi8(static_cast<char>(first + i));
            counts[i] = _mm256_sub_epi8(counts[i], _mm256_cmpeq_epi8(values, wanted));
        }
    }
    std::size_t total = 0;
    for (unsigned i = 0; i < 4; ++i) {
        const std::uint32_t count = sum_bytes(counts[i]);
        out[first + i] += count;
        total += count;
    }
    return total;
}

// The values lie close together, so a few passes that each count four values cover a block.
KEEL_AVX2 Histogram histogram_avx2(const Unpacked& registers) {
    std::uint8_t lowest = 63;
    for (const std::uint8_t value : registers) lowest = std::min(lowest, value);
    Histogram out{};
    for (std::size_t block = 0; block < kRegisters; block += kHistogramBlock) {
        std::size_t counted = 0;
        for (unsigned first = lowest & ~3U; counted < kHistogramBlock; first += 4)
            counted += count_four_values(registers, block, first, out);
    }
    return out;
}
#endif

}  // namespace

void merge_packed(Unpacked& registers, const char* packed, [[maybe_unused]] Simd simd) {
#if defined(KEEL_AVX2)
    if (uses_avx2(simd)) {
        merge_avx2(registers, packed);
        return merge_from(kVectorRegisters, registers, packed);
    }
#endif
    merge_from(0, registers, packed);
}

void pack_registers(const Unpacked& registers, char* packed, [[maybe_unused]] Simd simd) {
#if defined(KEEL_AVX2)
    if (uses_avx2(simd)) {
        pack_avx2(registers, packed);
        return pack_from(kVectorRegisters, registers, packed);
    }
#endif
    pack_from(0, registers, packed);
}

Histogram histogram_of(const Unpacked& registers, [[maybe_unused]] Simd simd) {
#if defined(KEEL_AVX2)
    if (uses_avx2(simd)) return histogram_avx2(registers);
#endif
    return histogram_portable(registers);
}

}  // namespace keel::string::hll
