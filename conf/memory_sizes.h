// SPDX-License-Identifier: BSD-3-Clause
//
// Derives the sizes in force from `memory-limit`, `maxmemory` and what the server has found out about its machine.
#pragma once

#include <cstdint>

#include "conf/settings/memory.h"
#include "protocol/base/result.h"

namespace keel {

// `maxmemory auto` under this limit.
[[nodiscard]] std::uint64_t automatic_max_bytes(std::uint64_t limit_bytes);

// Call it after a change of any field of the sizes, or of repl-backlog-size.
void derive_memory_sizes(Memory& memory, std::uint64_t backlog_bytes);

// Refuses an explicit `memory-limit` that is too small. A detected one is no error, since released settings must start.
[[nodiscard]] Status check_memory_limit(const Memory& memory, std::uint64_t backlog_bytes);

}  // namespace keel
