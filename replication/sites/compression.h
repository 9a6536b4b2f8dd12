// SPDX-License-Identifier: BSD-3-Clause
//
// zstd for frames and spilled chunks, with a checksum. Any thread may call these.
#pragma once

#include <cstdint>
#include <string>

#include "protocol/base/result.h"

namespace keel::sites {

[[nodiscard]] std::string compress(Bytes bytes);
// Of one result of compress(), or of several in a row.
// Allocates in proportion to the actual content, not to the size that the input declares.
[[nodiscard]] Result<std::string> decompress(Bytes compressed);
// The size of the result of decompress(), from the headers alone.
[[nodiscard]] Result<std::uint64_t> declared_bytes(Bytes compressed);

}  // namespace keel::sites
