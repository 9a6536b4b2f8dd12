// SPDX-License-Identifier: BSD-3-Clause
//
// The stored form of an object: a header and a compressed payload, with checksums or authenticated encryption.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "persistence/encryption/key_ring.h"
#include "persistence/temp_file.h"

namespace keel::backup {

using encryption::KeyRing;

inline constexpr std::size_t kMaxHeaderBytes = 128 * 1024;

// Why an object cannot be used.
struct Defect {
    enum class Kind : std::uint8_t { missing, corrupt, wrong_key, newer_format };
    Kind kind;
    std::string text;  // follows the object's name: "is truncated"
};

// Appends the object to `out`. It is encrypted unless `keys` is empty.
[[nodiscard]] Status encode_object(const KeyRing& keys, Bytes name, Bytes header, const TempFile& payload,
                                   TempFile& out);

// How many bytes decode_header() needs of an object that begins with `start`, which has at least 4 KiB or all of it.
// At most a little more than kMaxHeaderBytes, even if `start` is corrupt.
[[nodiscard]] std::size_t header_extent(Bytes start);
[[nodiscard]] std::variant<std::string, Defect> decode_header(const KeyRing& keys, Bytes name, Bytes start);

// Passes on only bytes that have been checked, but may find a defect after some. An Error is one of `object` or `consume`.
[[nodiscard]] Result<std::optional<Defect>> decode_payload(const KeyRing& keys, Bytes name, const TempFile& object,
                                                           const ByteConsumer& consume);

}  // namespace keel::backup
