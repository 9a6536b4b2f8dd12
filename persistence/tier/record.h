// SPDX-License-Identifier: BSD-3-Clause
//
// A record of the log. It is live if the entry of its key points to it.
//
//     | checksum u64 | database id u32 | key length u24 | envelope length u40 | key | envelope | zeros, to 16 bytes |
//
// The checksum is XXH3 of all behind it, seeded with the record's offset and the generation of its segment. So a lost or
// misdirected write is detected, although it leaves a record that was valid at another time or place.
//
// In an encrypted segment, this replaces the checksum, and all behind it is ciphertext:
//
//     | nonce u64 | GCM tag, 16 bytes | record length / 16, u32 |
//
// The tag also covers the offset and the generation. Only memory says which segments are encrypted, so a plain record is
// never accepted in one.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "datatypes/cold/cold_value.h"

namespace keel::tier {

inline constexpr std::uint64_t kMaxEncryptedRecordBytes = std::uint64_t{63} << 30;  // below the limit of GCM

// Invalidates the records that the segment has held.
void begin_generation(std::uint32_t segment, bool is_encrypted);

struct Record {
    std::uint32_t database_id;
    Bytes key;
    Bytes envelope;
    std::uint64_t offset = 0;  // in the log
    bool is_encrypted = false;

    [[nodiscard]] cold::Location location() const;
};

// Writes location().bytes.
void encode_record(const Record& record, char* to);
// `bytes` were read at `offset`. They are one record, which is decrypted in place: decode them only once.
Result<Record> decode_record(std::span<char> bytes, std::uint64_t offset);
// All intact records of a segment.
[[nodiscard]] std::vector<Record> decode_segment(std::span<char> bytes, std::uint64_t offset);

}  // namespace keel::tier
