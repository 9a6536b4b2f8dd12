// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps text on one line of the log or of INFO, so that a client cannot forge lines or control a terminal.
#pragma once

#include <string>

#include "protocol/base/bytes.h"

namespace keel {

// Appends the text with control characters escaped as \n, \r or \xNN. Tabs stay.
inline void append_single_line(std::string& out, Bytes text) {
    constexpr Bytes kHex = "0123456789abcdef";
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        if ((byte >= ' ' && byte != 0x7f) || c == '\t')
            out += c;
        else if (c == '\n' || c == '\r')
            out += c == '\n' ? "\\n" : "\\r";
        else
            out += {'\\', 'x', kHex[byte >> 4U], kHex[byte & 15U]};
    }
}

[[nodiscard]] inline std::string single_line(Bytes text) {
    std::string out;
    append_single_line(out, text);
    return out;
}

}  // namespace keel
