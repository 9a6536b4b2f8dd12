// SPDX-License-Identifier: BSD-3-Clause
//
// The slots of a cluster, and the hash of keys that carries them.
//
//     slot = CRC16 of the key, or of its hash tag, modulo 16384
//
//         user:7                user:7
//         {user:7}:cart         user:7          the first '{' and the first '}' behind it count,
//         a{}b{c}               a{}b{c}         and only if something is between them
//
//     hash_key()    in cluster mode    |63   of hash_bytes   46|45  slot  32|31   of hash_bytes   0|
//                   else               |63                     hash_bytes                         0|
//
// So the hash of a key names its slot, too, and the slot is computed once for each key of a command. It is in the middle
// because a Table names its segments by those bits (Table::each_alike).
//
// Always true:
//   1. Keys of a database are looked up by hash_key() and nothing else; members and fields by hash_bytes().
//   2. The mode changes only while no database has a key.
//
// Not here: which server has a slot (cluster/), and where keys lie (key_table.h).
#pragma once

#include <bitset>
#include <cstdint>
#include <optional>

#include "datatypes/encodings/hash.h"
#include "protocol/base/bytes.h"

namespace keel {

inline constexpr unsigned kSlotBits = 14;
inline constexpr unsigned kSlotCount = 1U << kSlotBits;
inline constexpr unsigned kSlotFrom = 32;  // of the hash

using SlotFilter = std::bitset<kSlotCount>;

// CRC-16/XMODEM.
[[nodiscard]] std::uint16_t crc16(Bytes bytes) noexcept;

// What decides on the slot of a key: its hash tag, or all of it.
[[nodiscard]] Bytes hash_tag(Bytes key) noexcept;

[[nodiscard]] std::uint16_t slot_of(Bytes key) noexcept;

// The slot of all keys that a glob or SORT pattern can match; nothing if they may be in different slots.
[[nodiscard]] std::optional<std::uint16_t> slot_of_pattern(Bytes pattern) noexcept;

namespace detail {
extern constinit bool keys_have_slots;
using KeyHash = std::uint64_t (*)(Bytes) noexcept;
extern constinit KeyHash key_hash;
}  // namespace detail

// Cluster mode. Set at the start of the server; tests may switch it while no database has a key.
void set_keys_have_slots(bool on) noexcept;
[[nodiscard]] inline bool keys_have_slots() noexcept { return detail::keys_have_slots; }

// The hash of a key of the keyspace. A call through a pointer is what costs other modes nothing.
[[nodiscard]] inline std::uint64_t hash_key(Bytes key) noexcept { return detail::key_hash(key); }

// Takes the slot out of what hash_key() made in cluster mode.
[[nodiscard]] constexpr std::uint16_t slot_of_hash(std::uint64_t hash) noexcept {
    return static_cast<std::uint16_t>(hash >> kSlotFrom & (kSlotCount - 1));
}

}  // namespace keel
