// SPDX-License-Identifier: BSD-3-Clause
//
// How a keel primary sends a snapshot and the stream of the same time on one connection (capa keel1):
//
//     $KEEL:1 CRLF | kind u8 | size u32 | bytes | kind u8 | size u32 | bytes | ...
//
//     s   the next bytes of the snapshot
//     c   the next bytes of the stream
//     e   8 bytes: the size of the whole snapshot. Behind it the stream goes on without frames
#pragma once

#include <array>
#include <cstdint>

#include "protocol/base/bytes.h"

namespace keel::repl {

inline constexpr Bytes kFramesBegin = "$KEEL:1\r\n";

enum class FrameKind : char { snapshot = 's', stream = 'c', end = 'e' };

struct FrameHeader {
    static constexpr std::size_t kBytes = 5;
    static constexpr std::size_t kMaxContent = std::size_t{64} << 20;

    FrameKind kind;
    std::uint32_t size;

    [[nodiscard]] std::array<char, kBytes> encode() const {
        std::array<char, kBytes> out{};
        out[0] = static_cast<char>(kind);
        store_le(out.data() + 1, size);
        return out;
    }
    // From kBytes bytes.
    [[nodiscard]] static FrameHeader decode(Bytes bytes) {
        return {static_cast<FrameKind>(bytes[0]), load_le<std::uint32_t>(bytes.data() + 1)};
    }
};

}  // namespace keel::repl
