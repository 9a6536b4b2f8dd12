// SPDX-License-Identifier: BSD-3-Clause
//
// Search commands in an AOF or a replication stream. Redis sends them under internal names, such as _FT._CREATEIFNX.
//
// Invariants:
//   1. Neither an unknown search command nor an unsupported definition stops the replay.
//   2. The result does not depend on the sender, because a replica passes on the bytes that it has received.
//   3. A command with an internal name neither deletes documents with their index nor creates a TEMPORARY one. Redis sends
//      its deletions separately.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel {
class Keyspace;
}

namespace keel::search {

// Whether it begins with FT. or _FT.
[[nodiscard]] bool is_search_command(Bytes name);
// In lower case. Requires is_search_command().
[[nodiscard]] std::string public_name(Bytes name);

// For a known search command with a valid arity. Returns the command to run in its place. That is empty if it has been
// applied to a kept definition, or has no effect.
[[nodiscard]] std::vector<Bytes> prepare_replay(Keyspace& keyspace, int db, std::span<const Bytes> command);
// In the log and INFO.
void report_skipped(Keyspace& keyspace, Bytes command, Bytes reason);

}  // namespace keel::search
