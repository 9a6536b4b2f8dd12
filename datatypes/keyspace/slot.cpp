// SPDX-License-Identifier: BSD-3-Clause
//
// A CRC is the remainder of the bytes, read as one polynomial with the first byte on top, and leading zeros change
// nothing. So a key is taken as lanes of sixteen bytes of which the first is filled up with zeros in front. Each lane is
// folded into the next, and what is left in the end is divided by multiplying (Barrett): a dozen instructions where the
// processor multiplies without carries. Elsewhere tables take eight bytes a step.
//
//     key      | r bytes |  16 bytes  |  16 bytes  |
//     lanes    |000...r b|  16 bytes  |  16 bytes  |        lane * x^128 + next lane = next lane, plus two products
//
// Sources: Intel, "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ Instruction" (2009), for folding and
// for the division; the constants below follow from the polynomial.
#include "datatypes/keyspace/slot.h"

#include <array>
#include <bit>

#include "datatypes/encodings/hash_inline.h"

#if defined(__x86_64__)
#include <immintrin.h>
#define KEEL_CRC16_CLMUL __attribute__((target("pclmul")))
#endif

namespace keel {

namespace {

constexpr std::uint32_t kCrc16 = 0x11021;  // x^16 + x^12 + x^5 + 1

using Crc16Table = std::array<std::uint16_t, 256>;

constexpr std::array<Crc16Table, 8> kCrc16Tables = [] {
    std::array<Crc16Table, 8> tables{};
    for (std::uint32_t i = 0; i < 256; ++i) {
        std::uint32_t crc = i << 8;
        for (int bit = 0; bit < 8; ++bit) crc = (crc & 0x8000) != 0 ? crc << 1 ^ kCrc16 : crc << 1;
        tables[0][i] = static_cast<std::uint16_t>(crc);
    }
    for (std::size_t t = 1; t < 8; ++t) {
        for (std::size_t i = 0; i < 256; ++i) {
            const std::uint16_t before = tables[t - 1][i];
            tables[t][i] = static_cast<std::uint16_t>(before << 8 ^ tables[0][before >> 8]);
        }
    }
    return tables;
}();

std::uint16_t crc16_by_tables(Bytes bytes) noexcept {
    const auto* at = reinterpret_cast<const std::uint8_t*>(bytes.data());
    std::size_t left = bytes.size();
    std::uint32_t crc = 0;
    for (; left >= 8; left -= 8, at += 8) {
        std::uint32_t next = kCrc16Tables[7][at[0] ^ crc >> 8] ^ kCrc16Tables[6][at[1] ^ (crc & 255)];
        for (std::size_t i = 2; i < 8; ++i) next ^= kCrc16Tables[7 - i][at[i]];
        crc = next;
    }
    for (; left > 0; --left, ++at) crc = (crc << 8 & 0xffff) ^ kCrc16Tables[0][crc >> 8 ^ *at];
    return static_cast<std::uint16_t>(crc);
}

// The slot takes the highest bits, where the upper ones of the CRC fall off, and then its place.
constexpr std::uint64_t with_slot(std::uint64_t hash, std::uint16_t crc) noexcept {
    constexpr unsigned kHighest = 64 - kSlotBits;
    return std::rotr(hash >> kSlotBits | std::uint64_t{crc} << kHighest, kHighest - kSlotFrom);
}

std::uint64_t hash_with_slot_by_tables(Bytes key) noexcept {
    return with_slot(hash_bytes(key), crc16_by_tables(hash_tag(key)));
}

#if defined(KEEL_CRC16_CLMUL)

const bool kMultipliesCrc16 = __builtin_cpu_supports("pclmul") != 0;

// x to that power, modulo the polynomial.
constexpr long long crc16_power_of_x(unsigned power) {
    std::uint32_t value = 1;
    for (; power > 0; --power) value = (value & 0x8000) != 0 ? value << 1 ^ kCrc16 : value << 1;
    return value;
}

// x^80 divided by the polynomial, without the topmost bit (x^64).
constexpr long long kCrc16Inverse = [] {
    std::uint64_t quotient = 0;
    std::uint32_t rest = 1;  // the dividend's top bit; the others are zeros
    for (int i = 0; i < 80; ++i) {
        rest <<= 1;
        const bool divides = (rest & 0x10000) != 0;
        if (divides) rest ^= kCrc16;
        quotient = quotient << 1 | static_cast<std::uint64_t>(divides);
    }
    return static_cast<long long>(quotient);
}();

// Moves a byte to the other end of its lane. From entry 16 - r on: r bytes, with zeros above.
alignas(16) constexpr std::array<std::int8_t, 32> kCrc16Mirror = [] {
    std::array<std::int8_t, 32> out{};
    for (int i = 0; i < 32; ++i) out[static_cast<std::size_t>(i)] = static_cast<std::int8_t>(15 - i);
    return out;
}();

// The first `r` bytes of the sixteen at `from`.
KEEL_CRC16_CLMUL inline __m128i crc16_lane(const char* from, std::size_t r) noexcept {
    const auto* const mirror = reinterpret_cast<const __m128i*>(kCrc16Mirror.data() + 16 - r);
    return _mm_shuffle_epi8(_mm_loadu_si128(reinterpret_cast<const __m128i*>(from)), _mm_loadu_si128(mirror));
}

// Up to 8 bytes as a number.
KEEL_CRC16_CLMUL inline std::uint64_t crc16_word(const char* at, std::size_t n) noexcept {
    const auto half = [](const char* from) { return std::uint64_t{__builtin_bswap32(load<std::uint32_t>(from))}; };
    const auto byte = [](const char* from) { return std::uint64_t{load<std::uint8_t>(from)}; };
    if (n >= 4) return half(at) << (8 * (n - 4)) | half(at + n - 4);
    if (n == 0) return 0;
    return byte(at) << (8 * (n - 1)) | byte(at + n / 2) << (8 * (n - 1 - n / 2)) | byte(at + n - 1);
}

// 9 to 15 bytes.
KEEL_CRC16_CLMUL inline __m128i crc16_short_lane(const char* at, std::size_t n) noexcept {
    const auto word = [](const char* from) { return __builtin_bswap64(load<std::uint64_t>(from)); };
    const std::uint64_t high = word(at) >> (8 * (16 - n));
    return _mm_set_epi64x(static_cast<long long>(high), static_cast<long long>(word(at + n - 8)));
}

// The remainder of a 64-bit number times x^16.
KEEL_CRC16_CLMUL inline std::uint16_t crc16_of_word(__m128i word) noexcept {
    const __m128i product = _mm_clmulepi64_si128(word, _mm_cvtsi64_si128(kCrc16Inverse), 0x00);
    const __m128i quotient = _mm_xor_si128(_mm_srli_si128(product, 8), word);
    const __m128i remainder = _mm_clmulepi64_si128(quotient, _mm_cvtsi64_si128(kCrc16), 0x00);
    return static_cast<std::uint16_t>(_mm_cvtsi128_si32(remainder));
}

// ... of a lane: 128 bits become 80, then 64.
KEEL_CRC16_CLMUL inline std::uint16_t crc16_of_lane(__m128i lane) noexcept {
    const __m128i by_half = _mm_cvtsi64_si128(crc16_power_of_x(64));
    const __m128i once = _mm_clmulepi64_si128(lane, by_half, 0x01);
    const __m128i twice = _mm_clmulepi64_si128(once, by_half, 0x01);
    return crc16_of_word(_mm_xor_si128(_mm_xor_si128(lane, once), twice));
}

// The lane that sixteen bytes and more are worth; `braces` gets the '{' among them.
KEEL_CRC16_CLMUL inline __m128i crc16_folded(Bytes bytes, __m128i& braces) noexcept {
    const __m128i by_lane = _mm_set_epi64x(crc16_power_of_x(192), crc16_power_of_x(128));
    const __m128i brace = _mm_set1_epi8('{');
    const char* const end = bytes.data() + bytes.size();
    const std::size_t first = (bytes.size() - 1) % 16 + 1;
    __m128i lane = crc16_lane(bytes.data(), first);
    braces = _mm_cmpeq_epi8(lane, brace);
    for (const char* at = bytes.data() + first; at != end; at += 16) {
        const __m128i low = _mm_clmulepi64_si128(lane, by_lane, 0x00);
        const __m128i high = _mm_clmulepi64_si128(lane, by_lane, 0x11);
        const __m128i next = crc16_lane(at, 16);
        braces = _mm_or_si128(braces, _mm_cmpeq_epi8(next, brace));
        lane = _mm_xor_si128(_mm_xor_si128(low, high), next);
    }
    return lane;
}

KEEL_CRC16_CLMUL std::uint16_t crc16_by_clmul(Bytes bytes) noexcept {
    const char* at = bytes.data();
    const std::size_t n = bytes.size();
    if (n <= 8) return crc16_of_word(_mm_cvtsi64_si128(static_cast<long long>(crc16_word(at, n))));
    __m128i braces;
    return crc16_of_lane(n < 16 ? crc16_short_lane(at, n) : crc16_folded(bytes, braces));
}

// The first place from `from` on that has the byte, in a text of sixteen bytes or more.
KEEL_CRC16_CLMUL inline std::size_t find_byte(Bytes text, std::size_t from, char byte) noexcept {
    const auto places = [&](std::size_t at) KEEL_CRC16_CLMUL {
        const __m128i block = _mm_loadu_si128(reinterpret_cast<const __m128i*>(text.data() + at));
        return static_cast<unsigned>(_mm_movemask_epi8(_mm_cmpeq_epi8(block, _mm_set1_epi8(byte))));
    };
    for (; from + 16 <= text.size(); from += 16) {
        if (const unsigned found = places(from); found != 0)
            return from + static_cast<unsigned>(std::countr_zero(found));
    }
    const unsigned found = places(text.size() - 16) >> (from + 16 - text.size());
    return found == 0 ? Bytes::npos : from + static_cast<unsigned>(std::countr_zero(found));
}

// hash_tag() of a key with a '{'. `lane` is the key, if that has sixteen bytes at most: its first byte is the highest.
KEEL_CRC16_CLMUL inline Bytes found_hash_tag(Bytes key, __m128i lane) noexcept {
    std::size_t open = 0;
    std::size_t close = Bytes::npos;
    if (key.size() > 16) {
        open = find_byte(key, 0, '{');
        close = find_byte(key, open + 1, '}');
    } else {
        const auto places = [lane](char byte) KEEL_CRC16_CLMUL {
            return static_cast<unsigned>(_mm_movemask_epi8(_mm_cmpeq_epi8(lane, _mm_set1_epi8(byte))));
        };
        const auto last = static_cast<unsigned>(std::bit_width(places('{'))) - 1;
        // NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift): the key has a '{', so `last` is below 16
        const unsigned behind = places('}') & ((1U << last) - 1);
        open = key.size() - 1 - last;
        if (behind != 0) close = key.size() - static_cast<unsigned>(std::bit_width(behind));
    }
    return close == Bytes::npos || close == open + 1 ? key : Bytes{key.data() + open + 1, close - open - 1};
}

[[gnu::noinline]] KEEL_CRC16_CLMUL std::uint64_t hash_with_tagged_slot(Bytes key, __m128i lane) noexcept {
    const std::uint16_t crc = crc16_by_clmul(found_hash_tag(key, lane));
    return with_slot(hash_bytes(key), crc);
}

[[gnu::noinline]] KEEL_CRC16_CLMUL std::uint64_t hash_with_slot_of_long(Bytes key) noexcept {
    __m128i braces;
    const __m128i lane = crc16_folded(key, braces);
    if (_mm_testz_si128(braces, braces) == 0) return hash_with_tagged_slot(key, lane);
    const std::uint16_t crc = crc16_of_lane(lane);
    return with_slot(hash_bytes(key), crc);
}

// Every request has a key, and pays for each instruction here. So the hash is taken in place, for those lengths only, and
// the other two have functions of their own.
KEEL_CRC16_CLMUL std::uint64_t hash_with_slot_by_clmul(Bytes key) noexcept {
    const std::size_t n = key.size();
    if (n > 32) return hash_with_slot_of_long(key);
    __m128i braces;
    std::uint16_t crc = 0;
    if (n <= 8) {
        const __m128i word = _mm_cvtsi64_si128(static_cast<long long>(crc16_word(key.data(), n)));
        braces = _mm_cmpeq_epi8(word, _mm_set1_epi8('{'));
        if (_mm_testz_si128(braces, braces) == 0) return hash_with_tagged_slot(key, word);
        crc = crc16_of_word(word);
    } else {
        __m128i lane;
        if (n <= 16) {
            lane = n == 16 ? crc16_lane(key.data(), 16) : crc16_short_lane(key.data(), n);
            braces = _mm_cmpeq_epi8(lane, _mm_set1_epi8('{'));
        } else {
            lane = crc16_folded(key, braces);
        }
        if (_mm_testz_si128(braces, braces) == 0) return hash_with_tagged_slot(key, lane);
        crc = crc16_of_lane(lane);
    }
    return with_slot(detail::hash_bytes_in_place(key), crc);
}

#endif

}  // namespace

std::uint16_t crc16(Bytes bytes) noexcept {
#if defined(KEEL_CRC16_CLMUL)
    if (kMultipliesCrc16) return crc16_by_clmul(bytes);
#endif
    return crc16_by_tables(bytes);
}

Bytes hash_tag(Bytes key) noexcept {
    const std::size_t open = key.find('{');
    if (open == Bytes::npos) return key;
    const std::size_t close = key.find('}', open + 1);
    return close == Bytes::npos || close == open + 1 ? key : key.substr(open + 1, close - open - 1);
}

std::uint16_t slot_of(Bytes key) noexcept { return crc16(hash_tag(key)) % kSlotCount; }

constinit bool detail::keys_have_slots = false;
constinit detail::KeyHash detail::key_hash = hash_bytes;

std::optional<std::uint16_t> slot_of_pattern(Bytes pattern) noexcept {
    const Bytes fixed = pattern.substr(0, pattern.find_first_of("*?[\\"));
    const bool has_tag = hash_tag(fixed).size() != fixed.size();
    if (!has_tag && fixed.size() != pattern.size()) return std::nullopt;
    return slot_of(fixed);
}

void set_keys_have_slots(bool on) noexcept {
    detail::keys_have_slots = on;
    detail::key_hash = on ? hash_with_slot_by_tables : hash_bytes;
#if defined(KEEL_CRC16_CLMUL)
    if (on && kMultipliesCrc16) detail::key_hash = hash_with_slot_by_clmul;
#endif
}

}  // namespace keel
