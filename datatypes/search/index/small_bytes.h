// SPDX-License-Identifier: BSD-3-Clause
//
// SmallBytes: an immutable string of 16 bytes that holds up to 15 without an allocation.
//
//     | text ...                  | size |
//     | pointer | size u32 | ...  | 0xFF |
#pragma once

#include <array>
#include <string>
#include <utility>

#include "protocol/base/bytes.h"
#include "protocol/base/size_class.h"

namespace keel::search {

class SmallBytes {
  public:
    SmallBytes() = default;
    explicit SmallBytes(Bytes text) {
        char* to = bytes_.data();
        bytes_.back() = static_cast<char>(text.size());
        if (text.size() >= bytes_.size()) {
            to = new char[text.size()];
            store(bytes_.data(), to);
            store(bytes_.data() + sizeof(to), static_cast<std::uint32_t>(text.size()));
            bytes_.back() = kAllocated;
        }
        text.copy(to, text.size());
    }
    SmallBytes(SmallBytes&& other) noexcept : bytes_(std::exchange(other.bytes_, {})) {}
    SmallBytes& operator=(SmallBytes&& other) noexcept {
        std::swap(bytes_, other.bytes_);
        return *this;
    }
    ~SmallBytes() {
        if (bytes_.back() == kAllocated) delete[] load<char*>(bytes_.data());
    }

    [[nodiscard]] Bytes view() const {
        if (bytes_.back() != kAllocated) return {bytes_.data(), static_cast<std::uint8_t>(bytes_.back())};
        return {load<char*>(bytes_.data()), load<std::uint32_t>(bytes_.data() + sizeof(char*))};
    }
    [[nodiscard]] std::size_t allocated_bytes() const {
        return bytes_.back() == kAllocated ? allocation_size(view().size()) : 0;
    }

  private:
    static constexpr char kAllocated = '\xFF';
    std::array<char, 16> bytes_{};
};

// What a std::string with this text allocates.
[[nodiscard]] inline std::size_t string_allocation_size(Bytes text) {
    return text.size() <= std::string{}.capacity() ? 0 : allocation_size(text.size() + 1);
}

}  // namespace keel::search
