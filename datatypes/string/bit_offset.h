// SPDX-License-Identifier: BSD-3-Clause
//
// Places of bits as clients give them.
#pragma once

#include "datatypes/command/context.h"
#include "datatypes/string/edit.h"
#include "protocol/base/number.h"

namespace keel::string {

// A bit offset within the maximum string length.
[[nodiscard]] inline Result<std::uint64_t> parse_bit_offset(const Context& cx, Bytes word) {
    const auto offset = parse_integer(word);
    if (!offset || *offset < 0) return errors::kBitOffset;
    const std::uint64_t length = (static_cast<std::uint64_t>(*offset) >> 3) + 1;
    if (length > cx.settings.clients.max_bulk_bytes && !is_replayable_length(cx, length)) [[unlikely]]
        return errors::kBitOffset;
    return static_cast<std::uint64_t>(*offset);
}

}  // namespace keel::string
