// SPDX-License-Identifier: BSD-3-Clause
//
// Arbitrary bytes, such as key names, in formats that require UTF-8.
#pragma once

#include <cstddef>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

// The size of the UTF-8 character that `text` starts with, or 0 if it is invalid. `text` is not empty.
[[nodiscard]] std::size_t utf8_character_size(Bytes text);

// Appends `text` in double quotes, in the syntax that JSON strings and Prometheus label values share. A reader gets
// valid UTF-8, in which control characters and invalid bytes have become the four characters \xNN.
void append_quoted_utf8(std::string& out, Bytes text);

}  // namespace keel
