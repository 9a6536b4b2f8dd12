// SPDX-License-Identifier: BSD-3-Clause
//
// Converts Lua's numbers to and from text with the results of printf and strtod, which are several times slower.
#pragma once

#include <array>

#include "protocol/base/decimal.h"

namespace keel::script {

// That of tostring(), and the highest that cjson allows.
inline constexpr int kLuaPrecision = 14;

using NumberBuffer = std::array<char, 1 + kDecimalBufferBytes>;

// As "%.*g", with a precision from 1 to kLuaPrecision.
[[nodiscard]] Bytes format_number(NumberBuffer& buffer, double value, int precision);

// As strtod(), on the start of a text that is followed by a NUL. Returns the number of bytes read.
[[nodiscard]] std::size_t read_number(Bytes text, double& value);

}  // namespace keel::script
