// SPDX-License-Identifier: BSD-3-Clause
//
// The state of a site as a sequence of parts, for snapshots, the AOF and replicas.
//
//     part    | format version u8 | kind u8 | content |
#pragma once

#include <string>

#include "protocol/base/result.h"
#include "replication/sites/wire.h"

namespace keel::sites {

enum class PartKind : std::uint8_t {
    group = 'G',       // replaces all state with a Group and an empty journal
    joining = 'I',     // the same for a site whose copy of the shared keys is incomplete
    journal = 'J',     // records that the Group already counts
    compressed = 'Z',  // the same as one zstd frame
    joined = 'C',      // the copy is complete
    records = 'R',     // new records
    leave = 'L',       // discards all state
};

struct Part {
    PartKind kind;
    Bytes content;
};

[[nodiscard]] inline std::string make_part(PartKind kind, Bytes content = {}) {
    return std::string{static_cast<char>(kFormatVersion), static_cast<char>(kind)}.append(content);
}

[[nodiscard]] inline Result<Part> parse_part(Bytes bytes) {
    if (bytes.size() < 2 || bytes[0] != kFormatVersion || Bytes{"GIJZCRL"}.find(bytes[1]) == Bytes::npos)
        return Error{"the state of the site is corrupt, or was written by a newer release"};
    return Part{static_cast<PartKind>(bytes[1]), bytes.substr(2)};
}

}  // namespace keel::sites
