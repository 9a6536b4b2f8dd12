// SPDX-License-Identifier: BSD-3-Clause
//
// A key with its value, in one allocation.
//
//     | kind u8 | age u24 | head u8 [length] | [deadline i64] | key | value |
//       |          |        |                   only if head says so
//       |          |        `- bit 7: has a deadline; bits 0-6: key length, 126: a u16 follows, 127: a u32 follows
//       |          `- seconds of last access (LRU), or minutes and a counter (LFU): see age.h
//       `- bits 0-2: Type; bit 3: belongs to the age; high half: form
//          Type code 5 is an extension type, which the form identifies. Code 7 is a cold value: see cold_value.h.
//
//     value, for strings:   text and edited: | length u8 (255: a u16 follows) | bytes |
//                           integers:        1, 2, 3, 4, 6 or 8 bytes, little-endian, signed
//                           heap:            Block*
//     value, for others:    an owning pointer to the type's structure
//
// Always true:
//   1. The size of the allocation follows from the bytes: SmallHeap::usable(size()).
//   2. The key never changes. Anything that would change the size class makes a new entry (remake), and whoever
//      holds a pointer to the old one (the table, the deadline index) is told.
//   3. An entry owns its payload, but freeing an entry's memory does not free the payload: Database does both.
//
// An entry with a 16-byte key takes 24 bytes with an integer below 2^23, 32 with 8 bytes of text.
#pragma once

#include <array>
#include <cstdint>
#include <limits>

#include "datatypes/core/type.h"
#include "protocol/base/clock.h"

namespace keel {

// Text up to this long lies in the entry, longer text in a Block of its own: an entry is looked up, compared and
// moved as one piece, and above this size that is no longer the cheaper way.
inline constexpr std::size_t kInlineTextMax = 1024;

// Room to write an integer as text.
using IntegerText = std::array<char, 24>;

class Entry {
  public:
    // Makes an entry that holds `value` and takes over its payload. Text above kInlineTextMax is put into a Block;
    // text is taken as it is: see string_value.h for who decides what is an integer. deadline: kNoDeadline for none.
    [[nodiscard]] static Entry* make(Bytes key, UnixMs deadline, const ValueRef& value);
    // Frees the memory of the entry, not its payload.
    static void release(Entry* entry) noexcept;
    // Compaction (SmallHeap::copy_if_sparse): a copy of the entry in fuller memory, or null. The old one goes with
    // release_moved() when nothing points to it.
    [[nodiscard]] Entry* copy_if_sparse() const;
    static void release_moved(Entry* entry) noexcept;

    // Puts `value` in place of the present one if that fits this allocation, and says whether it did. The old
    // payload must have been taken care of, or be the same.
    bool overwrite(const ValueRef& value) noexcept;
    // Faster forms of that, which succeed only if the value has the type and length of the present one. `text` lies
    // outside of the entry.
    [[nodiscard]] bool overwrite_text(Bytes text) noexcept {
        if (!has_inline_text()) return false;
        const Bytes present = inline_text();
        if (present.size() != text.size()) return false;
        store(raw(), static_cast<std::uint8_t>(byte(0) & kAgeBit));
        copy_short(const_cast<char*>(present.data()), text);
        return true;
    }
    [[nodiscard]] bool overwrite_integer(std::int64_t value) noexcept;

    [[nodiscard]] Type type() const noexcept {
        const unsigned code = byte(0) & 7U;
        if (code == kExtensionCode) [[unlikely]]
            return static_cast<Type>(kFirstExtension + form());
        return static_cast<Type>(code);
    }
    [[nodiscard]] std::uint8_t form() const noexcept { return static_cast<std::uint8_t>(byte(0) >> 4); }
    [[nodiscard]] bool is_string() const noexcept { return (byte(0) & 7) == 0; }
    [[nodiscard]] bool is_cold() const noexcept { return (byte(0) & 7) == static_cast<unsigned>(Type::cold); }
    // The type that clients see, also while the value is cold.
    [[nodiscard]] Type logical_type() const noexcept {
        if (!is_cold()) return type();
        return form() == kExtensionCode ? cold_extension_type(payload()) : static_cast<Type>(form());
    }

    // 25 bits; the highest is the one in `kind`.
    [[nodiscard]] std::uint32_t age() const noexcept {
        const auto word = load<std::uint32_t>(raw());
        return word >> 8 | (word & kAgeBit) << 21;
    }
    // Whether the age is this one of 24 bits.
    [[nodiscard]] bool has_age(std::uint32_t age24) const noexcept {
        return (load<std::uint32_t>(raw()) & ~(0xFFU ^ kAgeBit)) == age24 << 8;
    }
    void set_age(std::uint32_t age) noexcept {
        store<std::uint32_t>(raw(), age << 8 | (byte(0) & ~kAgeBit) | (age >> 21 & kAgeBit));
    }

    [[nodiscard]] bool has_deadline() const noexcept { return (byte(4) & kHasDeadline) != 0; }
    [[nodiscard]] UnixMs deadline() const noexcept {
        return has_deadline() ? load<UnixMs>(raw() + 5 + length_bytes()) : kNoDeadline;
    }
    [[nodiscard]] bool due(UnixMs now) const noexcept { return has_deadline() && deadline() <= now; }
    // Only for an entry that has one.
    void set_deadline(UnixMs at) noexcept { store<UnixMs>(raw() + 5 + length_bytes(), at); }

    [[nodiscard]] Bytes key() const noexcept {
        const std::size_t head = byte(4);
        if (head < kLength16) return {raw() + 5, head};
        if (head - kHasDeadline < kLength16) [[likely]]
            return {raw() + 5 + sizeof(UnixMs), head - kHasDeadline};
        return long_key();
    }

    // What the entry holds. `text` and `payload` point into the entry's property.
    [[nodiscard]] ValueRef value() const noexcept {
        if (is_string()) return string_value();
        return {.type = type(), .form = form(), .payload = load<void*>(value_at())};
    }
    // A string that lies in the entry as text, and that text.
    [[nodiscard]] bool has_inline_text() const noexcept { return (byte(0) & ~(kAgeBit | kEditedBit)) == 0; }
    [[nodiscard]] Bytes inline_text() const noexcept {
        const char* const at = value_at();
        const std::size_t length = load<std::uint8_t>(at);
        return length < kLongText ? Bytes{at + 1, length} : Bytes{at + 3, load<std::uint16_t>(at + 1)};
    }
    // A string in one of the integer forms, and its value.
    [[nodiscard]] bool is_integer() const noexcept {
        return is_string() && static_cast<StringForm>(form()) >= StringForm::int8;
    }
    [[nodiscard]] std::int64_t integer() const noexcept;
    // A string as text; an integer is written into `scratch`.
    [[nodiscard]] Bytes text(IntegerText& scratch) const noexcept;
    [[nodiscard]] void* payload() noexcept { return load<void*>(value_at()); }
    [[nodiscard]] const void* payload() const noexcept { return load<void*>(value_at()); }
    // Of an entry that has one: it moved, or the structure took another form. Always fits.
    void set_payload(std::uint8_t form, void* payload) noexcept {
        store(value_at(), payload);
        store(raw(), static_cast<std::uint8_t>((byte(0) & 15) | form << 4));
    }

    // Bytes in use, and bytes that the allocation takes.
    [[nodiscard]] std::size_t size() const noexcept;
    [[nodiscard]] std::size_t allocated_bytes() const noexcept;

    static constexpr std::size_t kLongText = 255;  // in the length byte of a value: a u16 follows

    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;

  private:
    static constexpr std::uint32_t kAgeBit = 8;
    static constexpr std::uint32_t kEditedBit = static_cast<std::uint32_t>(StringForm::edited) << 4;
    static constexpr std::uint8_t kHasDeadline = 128;
    static constexpr std::size_t kLength16 = 126;
    static constexpr std::size_t kLength32 = 127;

    [[nodiscard]] const char* raw() const noexcept { return reinterpret_cast<const char*>(this); }
    [[nodiscard]] char* raw() noexcept { return reinterpret_cast<char*>(this); }
    [[nodiscard]] std::uint8_t byte(std::size_t at) const noexcept { return load<std::uint8_t>(raw() + at); }
    [[nodiscard]] std::size_t length_bytes() const noexcept {
        const std::size_t head = byte(4) & 127U;
        return head < kLength16 ? 0 : head == kLength16 ? 2 : 4;
    }
    [[nodiscard]] Bytes long_key() const noexcept {
        const char* const at = raw() + 5 + length_bytes() + (has_deadline() ? sizeof(UnixMs) : 0);
        return {at, length_bytes() == 2 ? load<std::uint16_t>(raw() + 5) : load<std::uint32_t>(raw() + 5)};
    }
    [[nodiscard]] const char* value_at() const noexcept {
        const Bytes k = key();
        return k.data() + k.size();
    }
    [[nodiscard]] char* value_at() noexcept { return const_cast<char*>(static_cast<const Entry*>(this)->value_at()); }
    [[nodiscard]] ValueRef string_value() const noexcept;
    void write_value(char* at, const ValueRef& value) noexcept;

    [[maybe_unused]] char first_;  // an Entry is its bytes; it is never made by a constructor
};

// How many bytes an integer takes in an entry, and the form that says so.
[[nodiscard]] constexpr StringForm integer_form(std::int64_t value) noexcept {
    const auto fits = [value](int bits) { return value >= -(1LL << (bits - 1)) && value < (1LL << (bits - 1)); };
    if (fits(8)) return StringForm::int8;
    if (fits(16)) return StringForm::int16;
    if (fits(24)) return StringForm::int24;
    if (fits(32)) return StringForm::int32;
    if (fits(48)) return StringForm::int48;
    return StringForm::int64;
}

// Of an integer form.
[[nodiscard]] constexpr std::size_t integer_bytes(StringForm form) noexcept {
    return (0x864321000ULL >> (4 * static_cast<unsigned>(form))) & 15;
}

// The integer is read and written as the top of the word that ends with it. The entry's header and key fill the rest of
// that word, unless the key is very short.
inline std::int64_t Entry::integer() const noexcept {
    const std::size_t bytes = integer_bytes(static_cast<StringForm>(form()));
    const char* const end = value_at() + bytes;
    const std::uint64_t word = end - raw() >= 8 ? load_le<std::uint64_t>(end - 8)
                                                : std::uint64_t{load_le<std::uint32_t>(end - 4)} << 32;
    return static_cast<std::int64_t>(word) >> (64 - 8 * bytes);
}

inline bool Entry::overwrite_integer(std::int64_t value) noexcept {
    const StringForm wanted = integer_form(value);
    if ((byte(0) & ~kAgeBit) != static_cast<unsigned>(wanted) << 4) return false;
    const std::size_t bytes = integer_bytes(wanted);
    char* const end = value_at() + bytes;
    if (end - raw() < 8) return false;
    const std::size_t others = 64 - 8 * bytes;
    const std::uint64_t kept = load_le<std::uint64_t>(end - 8) & ((std::uint64_t{1} << others) - 1);
    store_le(end - 8, kept | static_cast<std::uint64_t>(value) << others);
    return true;
}

}  // namespace keel
