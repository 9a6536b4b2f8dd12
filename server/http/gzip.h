// SPDX-License-Identifier: BSD-3-Clause
//
// The gzip content coding (RFC 1952).
#pragma once

#include <optional>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

// Nothing if the result would not be smaller.
[[nodiscard]] std::optional<std::string> gzip(Bytes input);

}  // namespace keel
