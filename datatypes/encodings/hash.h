// SPDX-License-Identifier: BSD-3-Clause
//
// The one hash of keys, members and fields: XXH3 (64 bits) under a secret of this process, so that nobody outside
// can choose keys that collide. Every bit of it is good: tables use the low, the middle and the high ones.
//
// Not here: CRC16 of cluster slots (datatypes/keyspace), which clients must be able to compute.
#pragma once

#include <cstdint>
#include <span>

#include "protocol/base/bytes.h"

namespace keel {

inline constexpr std::size_t kHashSecretBytes = 192;

// One of these two is called once, before any table holds an item and before any thread starts. Until then the secret
// is a public constant, which is for unit tests only.
void set_random_hash_secret();
// Derives the secret from `seed` (the hash-seed setting).
void set_hash_seed(Bytes seed) noexcept;

[[nodiscard]] std::uint64_t hash_bytes(Bytes bytes) noexcept;

// For standard containers whose keys come from clients: std::hash has no secret.
struct BytesHash {
    using is_transparent = void;
    std::size_t operator()(Bytes bytes) const { return hash_bytes(bytes); }
};

}  // namespace keel
