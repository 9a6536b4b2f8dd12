// SPDX-License-Identifier: BSD-3-Clause
//
// Compresses with LZF (the format is in lzf.h). The output is that of liblzf, so DUMP payloads and snapshots have the
// same bytes as those of Redis.
//
// Long texts go to liblzf. Short ones do not, because liblzf starts with the hash table that its previous call left on
// the stack, and testing those stale positions takes up to half of its time.
//
// A long text that looks like random bytes throughout is not tried.
#pragma once

#include <cstddef>

#include "protocol/base/bytes.h"

namespace keel {

inline constexpr std::size_t kLzfMaxShortBytes = 4096;

// Returns the size of the output, or 0 if it needs more than about `room` bytes. Writes nothing beyond `to + room`.
// Both sizes are below 4 GiB.
[[nodiscard]] std::size_t lzf_encode(Bytes text, char* to, std::size_t room);

}  // namespace keel
