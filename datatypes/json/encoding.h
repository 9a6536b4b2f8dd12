// SPDX-License-Identifier: BSD-3-Clause
//
// The in-memory encoding of JSON values. It never leaves the process. A value starts with a tag:
//
//     short string       | tag + length | bytes |
//     small integer      | tag + value |
//     decimal            | tag + 4 * scale + width - 1 | mantissa |         the double mantissa / 10^scale
//     integer            | tag + width - 1 | two's complement |
//     unsigned, double   | tag | 8 bytes |
//     float              | tag | 4 bytes |                                  a double that a float represents exactly
//     string             | tag | length u16 | bytes |
//     packed container   | tag | body bytes u8 or u16 | count u8 | body |
//     external value     | tag | pointer |                                  owns a std::string or a PagedContainer
//
// A body is a sequence of entries: a value for an array, a string and a value for an object.
//
// Invariant: a packed container holds no external value, so it is copied and discarded as plain bytes.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace keel::json {

enum class Kind : std::uint8_t { null, boolean, integer, number, string, array, object };

namespace encoding {

// The limits of a packed body and of a page. kMaxPackedBytes also limits strings that are not external.
inline constexpr std::size_t kMaxPackedBytes = 4096;
inline constexpr std::size_t kMaxPackedEntries = 255;

inline constexpr unsigned kDecimalWidths = 4;
inline constexpr std::array<double, 16> kDecimalScales = {1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                                          1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15};

inline constexpr unsigned kSmallInteger = 64;  // lower tags are short strings
inline constexpr unsigned kDecimal = kSmallInteger + 101;
inline constexpr unsigned kInteger = kDecimal + kDecimalWidths * kDecimalScales.size();
enum Tag : unsigned {
    kUnsigned = kInteger + 8,
    kDouble,
    kFloat,
    kNull,
    kFalse,
    kTrue,
    kArray8,
    kObject8,
    kArray16,
    kObject16,
    kString16,
    kLongString,
    kPagedArray,
    kPagedObject,
};

struct TagInfo {
    Kind kind;
    std::uint8_t fixed_bytes;  // all but those that a length field counts
};

constexpr TagInfo describe(unsigned tag) {
    const auto info = [](Kind kind, std::size_t bytes) { return TagInfo{kind, static_cast<std::uint8_t>(1 + bytes)}; };
    if (tag < kSmallInteger) return info(Kind::string, tag);
    if (tag < kDecimal) return info(Kind::integer, 0);
    if (tag < kInteger) return info(Kind::number, (tag - kDecimal) % kDecimalWidths + 1);
    if (tag < kUnsigned) return info(Kind::integer, tag - kInteger + 1);
    switch (tag) {
        case kUnsigned:
        case kDouble: return info(Kind::number, 8);
        case kFloat: return info(Kind::number, 4);
        case kFalse:
        case kTrue: return info(Kind::boolean, 0);
        case kArray8: return info(Kind::array, 2);
        case kObject8: return info(Kind::object, 2);
        case kArray16: return info(Kind::array, 3);
        case kObject16: return info(Kind::object, 3);
        case kString16: return info(Kind::string, 2);
        case kLongString: return info(Kind::string, sizeof(void*));
        case kPagedArray: return info(Kind::array, sizeof(void*));
        case kPagedObject: return info(Kind::object, sizeof(void*));
        default: return info(Kind::null, 0);
    }
}

inline constexpr auto kTags = [] {
    std::array<TagInfo, 256> tags{};
    for (unsigned tag = 0; tag < tags.size(); ++tag) tags[tag] = describe(tag);
    return tags;
}();

inline unsigned tag_of(const char* value) { return static_cast<unsigned char>(*value); }
inline bool is_external(const char* value) { return tag_of(value) >= kLongString; }

// The field that follows the tag.
template <typename T>
T field_of(const char* value) {
    T field;
    std::memcpy(&field, value + 1, sizeof field);
    return field;
}

// Reads the little-endian number of `width` bytes that follows a tag.
inline std::int64_t signed_field(const char* value, unsigned width) {
    std::uint64_t bits = 0;
    for (unsigned i = 1; i <= width; ++i) bits = bits >> 8 | std::uint64_t{static_cast<std::uint8_t>(value[i])} << 56;
    // NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift): `width` is at least 1
    return static_cast<std::int64_t>(bits) >> (64 - 8 * width);
}

struct StoredDecimal {
    std::int64_t mantissa;
    unsigned scale;
};

// Reads four bytes without a loop, whose length would be unpredictable in an array. It repeats the last byte of a
// narrower mantissa, and then drops the copies.
inline StoredDecimal decimal_of(const char* value) {
    const unsigned variant = tag_of(value) - kDecimal;
    const unsigned width = variant % kDecimalWidths + 1;
    std::uint64_t bits = 0;
    for (unsigned i = 0; i < kDecimalWidths; ++i)
        bits |= std::uint64_t{tag_of(value + std::min(i + 1, width))} << 8 * i;
    const unsigned unused = 64 - 8 * width;
    return {static_cast<std::int64_t>(bits << unused) >> unused, variant / kDecimalWidths};
}

// Returns the end of a value.
inline const char* skip(const char* value) {
    const unsigned tag = tag_of(value);
    if (tag < kSmallInteger) return value + 1 + tag;
    const char* const end = value + kTags[tag].fixed_bytes;
    if (tag < kArray8 || tag > kString16) return end;
    return end + (tag < kArray16 ? field_of<std::uint8_t>(value) : field_of<std::uint16_t>(value));
}

inline const char* skip_entries(Kind container, const char* entry, std::size_t count) {
    for (std::size_t left = container == Kind::object ? 2 * count : count; left > 0; --left) entry = skip(entry);
    return entry;
}

}  // namespace encoding
}  // namespace keel::json
