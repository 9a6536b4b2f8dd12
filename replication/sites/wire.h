// SPDX-License-Identifier: BSD-3-Clause
//
// The fields of records, frames and saved state. Fixed numbers are little-endian, a varint is LEB128, and a text is a
// varint length and its bytes.
#pragma once

#include <string>

#include "protocol/base/bytes.h"
#include "replication/sites/stamp.h"

namespace keel::sites {

// Of the link protocol and of saved parts.
inline constexpr std::uint8_t kFormatVersion = 1;

class WireWriter {
  public:
    explicit WireWriter(std::string& out) : out_(out) {}

    void byte(std::uint8_t value) { out_ += static_cast<char>(value); }
    template <typename T>
    void fixed(T value) {
        char bytes[sizeof(T)];
        store_le(bytes, value);
        out_.append(bytes, sizeof(T));
    }
    void varint(std::uint64_t value) {
        if (value < 0x80) return byte(static_cast<std::uint8_t>(value));
        char bytes[10];
        std::size_t size = 0;
        for (; value >= 0x80; value >>= 7) bytes[size++] = static_cast<char>(value | 0x80);
        bytes[size++] = static_cast<char>(value);
        out_.append(bytes, size);
    }
    void zigzag(std::int64_t value) {
        varint(static_cast<std::uint64_t>(value) << 1 ^ static_cast<std::uint64_t>(value >> 63));
    }
    void text(Bytes value) {
        varint(value.size());
        out_ += value;
    }
    void stamp(const Stamp& value) {
        fixed(value.time);
        fixed(value.site);
    }
    void vector(const VersionVector& value) {
        varint(value.stamps().size());
        for (const Stamp& one : value.stamps()) stamp(one);
    }

  private:
    std::string& out_;
};

// After a failed read, all reads return zero or an empty text.
class WireReader {
  public:
    explicit WireReader(Bytes input) : rest_(input) {}

    Bytes bytes(std::uint64_t size) {
        require(size <= rest_.size());
        const Bytes taken = rest_.substr(0, size);
        rest_.remove_prefix(taken.size());
        return taken;
    }
    std::uint8_t byte() {
        const Bytes field = bytes(1);
        return field.empty() ? 0 : static_cast<std::uint8_t>(field[0]);
    }
    template <typename T>
    T fixed() {
        const Bytes field = bytes(sizeof(T));
        return field.empty() ? T{} : load_le<T>(field.data());
    }
    std::uint64_t varint() {
        std::uint64_t value = 0;
        for (unsigned shift = 0; shift < 64; shift += 7) {
            const std::uint64_t next = byte();
            value |= (next & 0x7f) << shift;
            if (next < 0x80) return value;
        }
        require(false);
        return 0;
    }
    std::int64_t zigzag() {
        const std::uint64_t value = varint();
        return static_cast<std::int64_t>(value >> 1 ^ (0 - (value & 1)));
    }
    Bytes text() { return bytes(varint()); }
    Time time() {
        const auto value = fixed<Time>();
        require(value <= kMaxTime);
        return is_valid_ ? value : 0;
    }
    Stamp stamp() { return {time(), fixed<SiteId>()}; }
    // The length of a short list.
    std::size_t count() {
        constexpr std::uint64_t kMaxCount = 4096;
        const std::uint64_t value = varint();
        require(value <= kMaxCount && value <= rest_.size());
        return is_valid_ ? value : 0;
    }
    VersionVector vector() {
        VersionVector value;
        for (std::size_t left = count(); left > 0; --left) value.raise(stamp());
        return value;
    }

    void require(bool condition) {
        if (condition) return;
        is_valid_ = false;
        rest_ = {};
    }
    [[nodiscard]] Bytes rest() const { return rest_; }
    [[nodiscard]] bool is_valid() const { return is_valid_; }
    [[nodiscard]] bool is_complete() const { return is_valid_ && rest_.empty(); }

  private:
    Bytes rest_;
    bool is_valid_ = true;
};

}  // namespace keel::sites
