// SPDX-License-Identifier: BSD-3-Clause
//
// A record of the log. It is live if the entry of its key points to it.
//
//     | checksum u64 | database id u32 | key length u24 | envelope length u40 | key | envelope | zeros, to 16 bytes |
//
// The checksum is XXH3 of all behind it, seeded with the record's offset and the generation of its segment. So a lost or
// misdirected write is detected, although it leaves a record that was valid at another time or place.
#pragma once

#include <cstdint>
#include <vector>

#include "datatypes/cold/cold_value.h"

namespace keel::tier {

struct Record {
    std::uint32_t database_id;
    Bytes key;
    Bytes envelope;
    std::uint64_t offset = 0;  // in the log

    [[nodiscard]] cold::Location location() const;
};

// Writes location().bytes.
void encode_record(const Record& record, char* to);
// `bytes` were read at `offset`. More may follow the record.
Result<Record> decode_record(Bytes bytes, std::uint64_t offset);
// All intact records of a segment.
[[nodiscard]] std::vector<Record> decode_segment(Bytes bytes, std::uint64_t offset);

}  // namespace keel::tier
