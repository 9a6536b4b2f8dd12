// SPDX-License-Identifier: BSD-3-Clause
//
// Appends several entries to a listpack with one reallocation and one header update. The bytes are the same as those of
// Listpack::append(); see listpack.h for the format.
//
//     ListpackBatch batch{list};
//     batch.append(id);
//     batch.append(value);
//     batch.flush();
//
// Integers of 16 bits and strings below 64 bytes are encoded into a buffer. Others are appended directly.
//
// Invariants:
//   1. The listpack is complete only after flush(), and is not modified otherwise until then.
//   2. Appended strings do not point into the listpack.
#pragma once

#include <algorithm>
#include <array>

#include "datatypes/encodings/listpack.h"

namespace keel {

class ListpackBatch {
  public:
    explicit ListpackBatch(Listpack& list) noexcept : list_(list) {}

    [[gnu::always_inline]] void append(std::int64_t integer) {
        const auto bits = static_cast<std::uint32_t>(integer);
        if (integer >= 0 && integer <= 127) {
            store_le(claim(2), bits | 1U << 8);
        } else if (integer >= -4096 && integer <= 4095) {
            store_le(claim(3), 0xC0U | (bits >> 8 & 31) | (bits & 255) << 8 | 2U << 16);
        } else if (integer >= -32768 && integer <= 32767) {
            store_le(claim(4), 0xF1U | (bits & 0xFFFF) << 8 | 3U << 24);
        } else {
            flush();
            list_.append(integer);
        }
    }

    void append(Bytes text) {
        if (text.size() >= 64) {
            flush();
            list_.append(text);
        } else if (const auto integer = listpack_integer(text)) {
            append(*integer);
        } else {
            char* const to = claim(text.size() + 2);
            to[0] = static_cast<char>(0x80 | text.size());
            copy_short(to + 1, text);
            to[text.size() + 1] = static_cast<char>(text.size() + 1);
        }
    }

    void flush() {
        if (entries_ == 0) return;
        list_.reserve(bytes_);
        char* const raw = const_cast<char*>(list_.data());
        const std::size_t size = list_.size_bytes();
        buffer_[bytes_] = raw[size - 1];  // the terminator
        copy_short(raw + size - 1, {buffer_.data(), bytes_ + 1});
        store_le(raw, static_cast<std::uint32_t>(size + bytes_));
        const std::size_t count = load_le<std::uint16_t>(raw + kCountOffset) + entries_;
        store_le(raw + kCountOffset, static_cast<std::uint16_t>(std::min<std::size_t>(count, UINT16_MAX)));
        bytes_ = entries_ = 0;
    }

  private:
    static constexpr std::size_t kCountOffset = 4;
    static constexpr std::size_t kCapacity = 512;

    // Returns space for one entry. Up to three bytes after it may be overwritten.
    [[gnu::always_inline]] char* claim(std::size_t bytes) {
        if (bytes_ + bytes > kCapacity) [[unlikely]]
            flush();
        ++entries_;
        return buffer_.data() + std::exchange(bytes_, bytes_ + bytes);
    }

    Listpack& list_;
    std::size_t bytes_ = 0;
    std::size_t entries_ = 0;
    std::array<char, kCapacity + 3> buffer_;
};

}  // namespace keel
