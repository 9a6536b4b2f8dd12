// SPDX-License-Identifier: BSD-3-Clause
//
// The binary encoding of payloads and partial results. It is cheaper than RESP, and keeps every bit of a number.
//
//     count    7 bits in each byte, the lowest first; the high bit means that another follows
//     number   a little-endian double
//     text     a count, and so many bytes
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <utility>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

namespace keel::search {

// `out` is a std::string or an OutputBuffer.
void put_count(auto& out, std::uint64_t count) {
    std::array<char, 10> bytes;
    std::size_t size = 0;
    for (; count >= 0x80; count >>= 7) bytes[size++] = static_cast<char>(count | 0x80);
    bytes[size++] = static_cast<char>(count);
    out.append(Bytes{bytes.data(), size});
}

void put_number(auto& out, double number) {
    std::array<char, sizeof number> bytes;
    store_le(bytes.data(), std::bit_cast<std::uint64_t>(number));
    out.append(Bytes{bytes.data(), bytes.size()});
}

void put_text(auto& out, Bytes text) {
    put_count(out, text.size());
    out.append(text);
}

// Invariant: after a failure, the input is empty, and every call returns 0 or an empty text.
class WireReader {
  public:
    // Sums of many such counts cannot overflow.
    static constexpr std::uint64_t kMaxCount = std::uint64_t{1} << 44;

    explicit WireReader(Bytes input = {}) : rest_(input) {}

    [[nodiscard]] Bytes rest() const { return rest_; }
    [[nodiscard]] bool more() const { return !rest_.empty(); }
    [[nodiscard]] bool has_failed() const { return has_failed_; }

    bool require(bool is_valid) {
        if (is_valid) return true;
        rest_ = {};
        has_failed_ = true;
        return false;
    }

    Bytes take(std::size_t size) {
        KEEL_DCHECK(!has_failed_ || rest_.empty());  // the invariant
        return require(size <= rest_.size()) ? std::exchange(rest_, rest_.substr(size)).substr(0, size) : Bytes{""};
    }

    std::uint64_t count(std::uint64_t max = kMaxCount) {
        std::uint64_t value = 0;
        for (unsigned shift = 0; require(more() && shift < 64); shift += 7) {
            const auto byte = static_cast<std::uint8_t>(take(1).front());
            value |= std::uint64_t{byte & 0x7FU} << shift;
            if (byte < 0x80) return require(value <= max) ? value : 0;
        }
        return 0;
    }

    double number() {
        const Bytes bytes = take(sizeof(double));
        return bytes.empty() ? 0 : std::bit_cast<double>(load_le<std::uint64_t>(bytes.data()));
    }
    // Never NaN.
    double number(double min, double max) {
        const double value = number();
        return require(value >= min && value <= max) ? value : 0;
    }

    Bytes text() { return take(count()); }

  private:
    Bytes rest_;
    bool has_failed_ = false;
};

}  // namespace keel::search
