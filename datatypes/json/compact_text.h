// SPDX-License-Identifier: BSD-3-Clause
//
// Converts encoded values to JSON text without whitespace, in one pass over their bytes. The caller provides
// max_text_bytes() of space, so nothing is checked while writing. Bytes after the returned end may be overwritten.
//
// Not here: external values, layouts and limits (printer.h).
#pragma once

#include "datatypes/json/external.h"

namespace keel::json {

// A control character takes six bytes of text, and no encoded byte takes more.
[[nodiscard]] constexpr std::size_t max_text_bytes(std::size_t encoded_bytes) { return 6 * encoded_bytes + 64; }

// A string without its quotes.
[[nodiscard]] char* write_escaped(char* out, Bytes text);

// The value must not be external.
[[nodiscard]] char* write_compact(char* out, Node node);

struct WrittenEntries {
    char* end;
    std::uint32_t count;
};

// Writes a comma after each entry. Stops before the first one with an external name or value.
[[nodiscard]] WrittenEntries write_compact_entries(char* out, Kind container, Entries entries);

}  // namespace keel::json
