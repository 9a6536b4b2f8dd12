// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/hnsw/kernels.h"

#if defined(__x86_64__)
// GCC 12 reports the deliberately undefined operands inside the AVX-512 intrinsics (GCC bug 105593).
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wuninitialized"
#include <immintrin.h>
#pragma GCC diagnostic pop
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

#include <bit>

#include "protocol/base/bytes.h"

namespace keel::hnsw {
namespace {

// ---- Scalar

float dot_float_scalar(const char* a, const char* b, std::size_t bytes) {
    float sum = 0;
    for (std::size_t at = 0; at < bytes; at += sizeof(float)) sum += load<float>(a + at) * load<float>(b + at);
    return sum;
}

std::int32_t dot_int8_scalar(const char* a, const char* b, std::size_t bytes) {
    std::int32_t sum = 0;
    for (std::size_t at = 0; at < bytes; ++at) sum += load<std::int8_t>(a + at) * load<std::int8_t>(b + at);
    return sum;
}

std::int32_t differing_bits_scalar(const char* a, const char* b, std::size_t bytes) {
    std::int32_t sum = 0;
    for (std::size_t at = 0; at < bytes; at += sizeof(std::uint64_t))
        sum += std::popcount(load<std::uint64_t>(a + at) ^ load<std::uint64_t>(b + at));
    return sum;
}

constexpr Kernels kScalar{"scalar", dot_float_scalar, dot_int8_scalar, differing_bits_scalar};

#if defined(__x86_64__)

// ---- AVX2. It has no population count, so bits are counted by POPCNT.

#define KEEL_AVX2_FMA [[gnu::target("avx2,fma")]]

KEEL_AVX2_FMA __m256 add_products(__m256 sum, const char* a, const char* b) {
    return _mm256_fmadd_ps(_mm256_loadu_ps(reinterpret_cast<const float*>(a)),
                           _mm256_loadu_ps(reinterpret_cast<const float*>(b)), sum);
}

KEEL_AVX2_FMA float dot_float_avx2(const char* a, const char* b, std::size_t bytes) {
    __m256 sums[4] = {};
    std::size_t at = 0;
    for (; at + 128 <= bytes; at += 128) {
        for (std::size_t i = 0; i < 4; ++i) sums[i] = add_products(sums[i], a + at + 32 * i, b + at + 32 * i);
    }
    for (; at + 32 <= bytes; at += 32) sums[0] = add_products(sums[0], a + at, b + at);
    const __m256 all = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    const __m128 half = _mm256_castps256_ps128(all) + _mm256_extractf128_ps(all, 1);
    return (half[0] + half[1]) + (half[2] + half[3]) + dot_float_scalar(a + at, b + at, bytes - at);
}

// The instruction multiplies unsigned by signed bytes, so the sign of `a` is moved to `b`.
KEEL_AVX2_FMA std::int32_t dot_int8_avx2(const char* a, const char* b, std::size_t bytes) {
    __m256i sum = _mm256_setzero_si256();
    std::size_t at = 0;

#pragma GCC unroll 4
    for (; at + 32 <= bytes; at += 32) {
        const __m256i x = _mm256_loadu_si256(reinterpret_cast<const __m256i_u*>(a + at));
        const __m256i y = _mm256_loadu_si256(reinterpret_cast<const __m256i_u*>(b + at));
        const __m256i pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(x), _mm256_sign_epi8(y, x));
        sum = _mm256_add_epi32(sum, _mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
    }
    __m128i half = _mm_add_epi32(_mm256_castsi256_si128(sum), _mm256_extracti128_si256(sum, 1));
    if (at + 16 <= bytes) {
        const __m128i x = _mm_loadu_si128(reinterpret_cast<const __m128i_u*>(a + at));
        const __m128i y = _mm_loadu_si128(reinterpret_cast<const __m128i_u*>(b + at));
        const __m128i pairs = _mm_maddubs_epi16(_mm_abs_epi8(x), _mm_sign_epi8(y, x));
        half = _mm_add_epi32(half, _mm_madd_epi16(pairs, _mm_set1_epi16(1)));
        at += 16;
    }
    half = _mm_add_epi32(half, _mm_unpackhi_epi64(half, half));
    return _mm_cvtsi128_si32(half) + _mm_extract_epi32(half, 1) + dot_int8_scalar(a + at, b + at, bytes - at);
}

constexpr Kernels kAvx2{"avx2", dot_float_avx2, dot_int8_avx2, differing_bits_scalar};

// ---- AVX-512, as of Ice Lake and Zen 4. Earlier processors lower their clock for it.

#define KEEL_AVX512 [[gnu::target("avx512f,avx512bw,avx512vnni,avx512vpopcntdq")]]

// Zeros take the place of the bytes from `left` on.
KEEL_AVX512 __m512i load_at_most(const char* from, std::size_t left) {
    return _mm512_maskz_loadu_epi8(left >= 64 ? ~0ULL : (1ULL << left) - 1, from);
}

KEEL_AVX512 float dot_float_avx512(const char* a, const char* b, std::size_t bytes) {
    __m512 even = _mm512_setzero_ps();
    __m512 odd = even;
    std::size_t at = 0;
    for (; at + 128 <= bytes; at += 128) {
        even = _mm512_fmadd_ps(_mm512_loadu_ps(a + at), _mm512_loadu_ps(b + at), even);
        odd = _mm512_fmadd_ps(_mm512_loadu_ps(a + at + 64), _mm512_loadu_ps(b + at + 64), odd);
    }
    for (; at < bytes; at += 64) {
        even = _mm512_fmadd_ps(_mm512_castsi512_ps(load_at_most(a + at, bytes - at)),
                               _mm512_castsi512_ps(load_at_most(b + at, bytes - at)), even);
    }
    return _mm512_reduce_add_ps(even + odd);
}

// The instruction multiplies unsigned by signed bytes: a * b = (b + 128) * a - 128 * a.
struct BiasedSum {
    __m512i products;
    __m512i excess;

    KEEL_AVX512 void add(__m512i a, __m512i b) {
        asm("" : "+v"(a));  // GCC would load it twice
        const __m512i bias = _mm512_set1_epi8(-128);
        products = _mm512_dpbusd_epi32(products, _mm512_xor_si512(b, bias), a);
        excess = _mm512_dpbusd_epi32(excess, bias, a);
    }
    KEEL_AVX512 [[nodiscard]] __m512i total() const { return _mm512_sub_epi32(products, excess); }
};

KEEL_AVX512 std::int32_t dot_int8_avx512(const char* a, const char* b, std::size_t bytes) {
    BiasedSum even{};
    BiasedSum odd{};
    std::size_t at = 0;
    if (bytes >= 512) {  // so that no load of `b` spans two cache lines
        at = (0 - reinterpret_cast<std::uintptr_t>(b)) % 64;
        odd.add(load_at_most(a, at), load_at_most(b, at));
    }
    for (; at + 128 <= bytes; at += 128) {
        even.add(_mm512_loadu_si512(a + at), _mm512_loadu_si512(b + at));
        odd.add(_mm512_loadu_si512(a + at + 64), _mm512_loadu_si512(b + at + 64));
    }
    for (; at < bytes; at += 64) even.add(load_at_most(a + at, bytes - at), load_at_most(b + at, bytes - at));
    return _mm512_reduce_add_epi32(_mm512_add_epi32(even.total(), odd.total()));
}

KEEL_AVX512 std::int32_t differing_bits_avx512(const char* a, const char* b, std::size_t bytes) {
    __m512i sum = _mm512_setzero_si512();
    for (std::size_t at = 0; at < bytes; at += 64)
        sum += _mm512_popcnt_epi64(load_at_most(a + at, bytes - at) ^ load_at_most(b + at, bytes - at));
    return static_cast<std::int32_t>(_mm512_reduce_add_epi64(sum));
}

constexpr Kernels kAvx512{"avx512", dot_float_avx512, dot_int8_avx512, differing_bits_avx512};

#elif defined(__aarch64__)

// ---- NEON, which every AArch64 processor has

float dot_float_neon(const char* a, const char* b, std::size_t bytes) {
    float32x4_t sums[4] = {};
    std::size_t at = 0;
    for (; at + 64 <= bytes; at += 64) {
        for (std::size_t i = 0; i < 4; ++i)
            sums[i] = vfmaq_f32(sums[i], load<float32x4_t>(a + at + 16 * i), load<float32x4_t>(b + at + 16 * i));
    }
    return vaddvq_f32((sums[0] + sums[1]) + (sums[2] + sums[3])) + dot_float_scalar(a + at, b + at, bytes - at);
}

std::int32_t dot_int8_neon(const char* a, const char* b, std::size_t bytes) {
    int32x4_t sum = {};
    std::size_t at = 0;
    for (; at + 16 <= bytes; at += 16) {
        const auto x = load<int8x16_t>(a + at);
        const auto y = load<int8x16_t>(b + at);
        sum = vpadalq_s16(sum, vmlal_high_s8(vmull_s8(vget_low_s8(x), vget_low_s8(y)), x, y));
    }
    return vaddvq_s32(sum) + dot_int8_scalar(a + at, b + at, bytes - at);
}

// A lane of 16 bits is enough for 500,000 dimensions.
std::int32_t differing_bits_neon(const char* a, const char* b, std::size_t bytes) {
    uint16x8_t sum = {};
    std::size_t at = 0;
    for (; at + 16 <= bytes; at += 16)
        sum = vpadalq_u8(sum, vcntq_u8(load<uint8x16_t>(a + at) ^ load<uint8x16_t>(b + at)));
    return static_cast<std::int32_t>(vaddlvq_u16(sum)) + differing_bits_scalar(a + at, b + at, bytes - at);
}

constexpr Kernels kNeon{"neon", dot_float_neon, dot_int8_neon, differing_bits_neon};

#endif

}  // namespace

std::vector<const Kernels*> supported_kernels() {
    std::vector<const Kernels*> supported{&kScalar};
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma")) supported.push_back(&kAvx2);
    if (__builtin_cpu_supports("avx512bw") && __builtin_cpu_supports("avx512vnni") &&
        __builtin_cpu_supports("avx512vpopcntdq"))
        supported.push_back(&kAvx512);
#elif defined(__aarch64__)
    supported.push_back(&kNeon);
#endif
    return supported;
}

}  // namespace keel::hnsw
