// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/encodings/lzf_encoder.h"

#include <liblzf/lzf.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <limits>
#include <utility>

#include "protocol/base/mapped_bytes.h"

namespace keel {

namespace {

constexpr std::size_t kLzfMaxRun = 32;  // literals behind one control byte
constexpr std::size_t kLzfMinMatch = 3;
constexpr std::size_t kLzfMaxMatch = 264;
static_assert(kLzfMaxShortBytes <= 8192, "every earlier position must be within the reach of a match");

// For each hash of three bytes, the position at which it was last seen. Positions count on from text to text, so the
// table need not be cleared between them.
class LzfHistory {
  public:
    // Returns the position of the text's first byte.
    std::uint32_t begin_text(std::size_t size) {
        if (size > std::numeric_limits<std::uint32_t>::max() - end_) {
            std::fill_n(slots(), kSlots, 0);
            end_ = 0;
        }
        return std::exchange(end_, end_ + static_cast<std::uint32_t>(size));
    }
    [[nodiscard]] std::uint32_t* slots() const { return reinterpret_cast<std::uint32_t*>(memory_.data()); }

    // liblzf's hash function, of three bytes in big-endian order.
    static std::uint32_t slot_of(std::uint32_t bytes) { return ((bytes >> 8) - bytes * 5) & (kSlots - 1); }

  private:
    static constexpr std::uint32_t kSlots = 1U << 16;
    MappedBytes memory_{kSlots * sizeof(std::uint32_t)};
    std::uint32_t end_ = 0;
};

// The three bytes from `at`, in big-endian order. Also reads the byte before them.
std::uint32_t lzf_triple(const char* at) { return __builtin_bswap32(load_le<std::uint32_t>(at - 1)) & 0xFFFFFF; }

// `left` bytes of the text begin at `at`.
std::size_t lzf_match_length(const char* at, const char* earlier, std::size_t left) {
    // liblzf ends a match two bytes before the end of the text, but it may reach 3 bytes, and 19 if so many are left.
    const std::size_t limit = std::clamp(left - 2, left >= 19 ? 19 : kLzfMinMatch, kLzfMaxMatch);
    std::size_t length = kLzfMinMatch;
    for (; length + 8 <= limit; length += 8) {
        const std::uint64_t difference = load_le<std::uint64_t>(at + length) ^ load_le<std::uint64_t>(earlier + length);
        if (difference != 0) return length + static_cast<std::size_t>(std::countr_zero(difference)) / 8;
    }
    while (length < limit && at[length] == earlier[length]) ++length;
    return length;
}

// liblzf gives up unless the literals, a control byte and three more bytes fit.
bool lzf_has_room(std::size_t literals, const char* out, const char* end) {
    return literals + literals / kLzfMaxRun + 4 <= static_cast<std::size_t>(end - out);
}

[[gnu::always_inline]] inline char* lzf_put_literals(char* out, Bytes literals) {
    while (!literals.empty()) {
        const Bytes run = literals.substr(0, kLzfMaxRun);
        *out = static_cast<char>(run.size() - 1);
        copy_short(out + 1, run);
        out += 1 + run.size();
        literals.remove_prefix(run.size());
    }
    return out;
}

char* lzf_put_match(char* out, std::size_t distance, std::size_t length) {
    const std::size_t offset = distance - 1;
    const std::size_t code = std::min<std::size_t>(length - 2, 7);
    const std::size_t last = code == 7 ? 2 : 1;
    out[0] = static_cast<char>(code << 5 | offset >> 8);
    out[1] = static_cast<char>(length - 9);  // overwritten if the code holds the length
    out[last] = static_cast<char>(offset);
    return out + last + 1;
}

std::size_t lzf_encode_short(Bytes text, char* const to, std::size_t room) {
    thread_local LzfHistory history;
    const std::size_t first = history.begin_text(text.size());
    std::uint32_t* const slots = history.slots();
    const auto note = [first, slots](std::uint32_t bytes, std::size_t at) -> std::size_t {
        return std::exchange(slots[LzfHistory::slot_of(bytes)], static_cast<std::uint32_t>(first + at));
    };
    const char* const in = text.data();
    char* out = to;
    std::size_t done = 0;  // bytes of the text that are in the output
    std::size_t at = 1;    // liblzf never refers to the first byte
    while (at + kLzfMinMatch <= text.size()) {
        const std::uint32_t bytes = lzf_triple(in + at);
        const std::size_t seen = note(bytes, at);
        if (seen <= first || lzf_triple(in + (seen - first)) != bytes) {
            ++at;
            continue;
        }
        if (!lzf_has_room(at - done, out, to + room)) return 0;
        const std::size_t earlier = seen - first;
        const std::size_t length = lzf_match_length(in + at, in + earlier, text.size() - at);
        out = lzf_put_match(lzf_put_literals(out, {in + done, at - done}), at - earlier, length);
        done = at += length;
        if (at + kLzfMinMatch > text.size()) break;
        note(lzf_triple(in + at - 2), at - 2);
        note(lzf_triple(in + at - 1), at - 1);
    }
    if (!lzf_has_room(at - done, out, to + room)) return 0;
    return static_cast<std::size_t>(lzf_put_literals(out, text.substr(done)) - to);
}

// Whether zero bytes are as frequent as in random data, and the bytes after one never recur within the reach of a match.
bool has_random_zeros(Bytes text) {
    constexpr std::size_t kReach = 8192;
    constexpr std::size_t kWindowBytes = 32768;
    std::array<std::pair<std::uint32_t, std::size_t>, 256> seen{};  // four bytes and their position, by the first
    std::size_t zeros = 0;
    std::size_t window_start = 0;
    const auto is_near_expected = [&](std::size_t at) {
        const std::size_t expected = (at - window_start) / 256;
        return zeros + expected / 3 + 8 >= expected && zeros <= expected + expected / 3 + 8;
    };
    const Bytes searched = text.substr(0, text.size() - sizeof(std::uint32_t));
    for (std::size_t at = searched.find('\0'); at != Bytes::npos; at = searched.find('\0', at + 1)) {
        if (at - window_start >= kWindowBytes) {
            if (!is_near_expected(at)) return false;
            window_start = at;
            zeros = 0;
        }
        ++zeros;
        const auto following = load_le<std::uint32_t>(text.data() + at + 1);
        auto& [earlier, earlier_at] = seen[following & 255];
        if (earlier == following && at - earlier_at <= kReach) return false;
        earlier = following;
        earlier_at = at;
    }
    return is_near_expected(text.size());
}

// Whether half of the bytes in each window have their top bit set, which a few percent of ASCII prevent.
bool has_random_top_bits(Bytes text) {
    constexpr std::size_t kWindowBytes = 8192;
    constexpr std::uint64_t kFiveSigma = 226;
    constexpr std::size_t kRunBytes = 128;  // their sum fits into a byte
    constexpr std::uint64_t kLowBits = 0x0101010101010101;
    for (; text.size() >= kWindowBytes; text.remove_prefix(kWindowBytes)) {
        std::uint64_t count = 0;
        for (std::size_t run = 0; run < kWindowBytes; run += kRunBytes) {
            std::uint64_t sums = 0;
            for (std::size_t at = 0; at < kRunBytes; at += sizeof(sums))
                sums += load_le<std::uint64_t>(text.data() + run + at) >> 7 & kLowBits;
            count += sums * kLowBits >> 56;
        }
        if (count + kFiveSigma < kWindowBytes / 2 || count > kWindowBytes / 2 + kFiveSigma) return false;
    }
    return true;
}

// Compressed and encrypted values are common, and LZF takes longer for them than for any others. Two tests cover the whole
// text in a small part of that time. The third finds short repetitions without zeros.
bool looks_random(Bytes text) {
    constexpr std::size_t kMinBytes = 8192;
    constexpr std::size_t kSampleBytes = 512;
    std::array<char, kSampleBytes> sample;
    return text.size() >= kMinBytes && has_random_top_bits(text) && has_random_zeros(text) &&
           lzf_encode_short(text.substr(text.size() / 2, kSampleBytes), sample.data(), sample.size()) == 0;
}

}  // namespace

std::size_t lzf_encode(Bytes text, char* to, std::size_t room) {
    if (text.size() >= kLzfMinMatch && text.size() <= kLzfMaxShortBytes) return lzf_encode_short(text, to, room);
    if (looks_random(text)) return 0;
    return lzf_compress(text.data(), static_cast<unsigned>(text.size()), to, static_cast<unsigned>(room));
}

}  // namespace keel
