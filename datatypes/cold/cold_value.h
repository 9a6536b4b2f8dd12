// SPDX-License-Identifier: BSD-3-Clause
//
// A value that the tier has serialized. Its entry has Type::cold, the original type code as its form, and a word of payload:
//
//     in memory   pointer to a blob:  | references u32 | size u24 | traits u8 | size u64, if the u24 is all ones | envelope |
//     on disk     | offset / 16, 40 bits | length / 16, 17 bits | traits, 6 bits | 1 |
//     traits      | is large, 1 bit | size class, or which extension type, 5 bits |
//
// The envelope starts with its codec (persistence/tier/codec.h). The size class is that of INFO keysizes, which omits
// the extension types. A length of all ones stands for SegmentUsage::run_bytes.
//
// Invariant: while an entry or a Ref holds a payload, its bytes do not change and its address is not reused. So a key
// still has the value that a Ref was taken from exactly if the payloads are equal.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <utility>

#include "datatypes/cold/usage.h"
#include "datatypes/core/type.h"

namespace keel::cold {

inline constexpr std::uint32_t kRecordAlignment = 16;
inline constexpr std::uint8_t kUncompressedCodec = 0;
// A value that takes more memory is large: the event loop neither serializes nor loads it at once.
inline constexpr std::size_t kMaxSmallValueBytes = std::size_t{1} << 20;

[[nodiscard]] unsigned make_traits(Type type, unsigned size_class, bool is_large);

struct Location {
    std::uint64_t offset;
    std::uint64_t bytes;

    [[nodiscard]] std::uint32_t segment() const { return static_cast<std::uint32_t>(offset / kSegmentBytes); }
    [[nodiscard]] std::uint64_t end() const { return offset + bytes; }
    bool operator==(const Location&) const = default;
};

// A payload, without ownership.
class View {
  public:
    explicit View(const void* payload = nullptr) : word_(reinterpret_cast<std::uintptr_t>(payload)) {}

    [[nodiscard]] bool is_on_disk() const { return (word_ & 1) != 0; }
    // What stays the same in all forms of the value.
    [[nodiscard]] unsigned traits() const;
    [[nodiscard]] bool is_large() const;
    // Loading it takes too long for the event loop: see Store::prefetch().
    [[nodiscard]] bool needs_prefetch() const { return is_on_disk() || is_large(); }
    // Of the blob or the record.
    [[nodiscard]] std::size_t stored_bytes() const;
    // Only on disk.
    [[nodiscard]] Location location() const {
        const auto units = static_cast<std::uint32_t>(word_ % (1U << kOffsetShift) >> kLengthShift);
        Location location{(word_ >> kOffsetShift) * kRecordAlignment, std::uint64_t{units} * kRecordAlignment};
        if (units == kRunUnits) location.bytes = usage.segment(location.segment()).run_bytes;
        return location;
    }
    // Only in memory.
    [[nodiscard]] Bytes envelope() const;
    [[nodiscard]] std::uint8_t codec() const { return static_cast<std::uint8_t>(envelope().front()); }
    [[nodiscard]] bool is_shared() const;

    bool operator==(const View&) const = default;

  protected:
    static constexpr unsigned kLengthShift = 7;
    static constexpr unsigned kOffsetShift = 24;
    static constexpr std::uint32_t kRunUnits = (1U << (kOffsetShift - kLengthShift)) - 1;

    std::uintptr_t word_;
};

// Shared ownership of a payload. It may be released on any thread.
class Ref : public View {
  public:
    Ref() = default;
    explicit Ref(View view);
    Ref(const Ref& other) : Ref(View{other}) {}
    Ref(Ref&& other) noexcept { std::swap(word_, other.word_); }
    Ref& operator=(Ref other) noexcept {
        std::swap(word_, other.word_);
        return *this;
    }
    ~Ref();

    [[nodiscard]] static Ref in_memory(Bytes envelope, unsigned traits);
    // Without a copy: `write` produces an envelope of at most `max_bytes`, and returns its size.
    [[nodiscard]] static Ref in_memory(std::size_t max_bytes, unsigned traits,
                                       absl::FunctionRef<std::size_t(char*)> write);
    [[nodiscard]] static Ref on_disk(Location location, unsigned traits);

    // A new value for an entry, which owns it.
    [[nodiscard]] ValueRef make_value(Type original) const;
    // TypeOps::destroy of such a value.
    static void destroy_value(const ValueRef& value) noexcept;
};

// Only for freeing, measuring and defragmenting. It is not among all_types().
extern const TypeOps kOps;

}  // namespace keel::cold
