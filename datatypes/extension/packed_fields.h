// SPDX-License-Identifier: BSD-3-Clause
//
// Little-endian numbers without padding, as in the headers of SCANDUMP.
#pragma once

#include <bit>
#include <cstdint>
#include <string>
#include <type_traits>

#include "protocol/base/bytes.h"

namespace keel {

// Each field takes the size of its type.
template <typename... Fields>
[[nodiscard]] std::string pack_fields(Fields... fields) {
    std::string out((sizeof(Fields) + ...), '\0');
    char* to = out.data();
    const auto put = [&to]<typename T>(T value) {
        if constexpr (std::is_same_v<T, double>)
            store_le(to, std::bit_cast<std::uint64_t>(value));
        else
            store_le(to, value);
        to += sizeof(T);
    };
    (put(fields), ...);
    return out;
}

// A read past the end returns zero or an empty string, and makes is_complete() false.
class PackedReader {
  public:
    explicit PackedReader(Bytes input) : rest_(input) {}

    Bytes bytes(std::uint64_t size) {
        is_truncated_ = is_truncated_ || size > rest_.size();
        if (is_truncated_) return {};
        const Bytes taken = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return taken;
    }
    template <typename T>
    T number() {
        const Bytes field = bytes(sizeof(T));
        return field.empty() ? T{} : load_le<T>(field.data());
    }
    double real() { return std::bit_cast<double>(number<std::uint64_t>()); }

    // Whether the reads consumed exactly the input.
    [[nodiscard]] bool is_complete() const { return !is_truncated_ && rest_.empty(); }

  private:
    Bytes rest_;
    bool is_truncated_ = false;
};

}  // namespace keel
