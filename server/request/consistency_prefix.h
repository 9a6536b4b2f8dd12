// SPDX-License-Identifier: BSD-3-Clause
//
// Parses CONSISTENCY [EVENTUAL|QUORUM|STRONG] [AFTER token] [MAXAGE ms] [TIMEOUT ms] [command ...].
#pragma once

#include <span>

#include "datatypes/command/registry.h"
#include "protocol/base/result.h"
#include "server/session/consistency_state.h"

namespace keel {

inline constexpr Bytes kConsistencyCommand = "consistency";

// Whether these arguments of CONSISTENCY have that form. TOKEN and HELP do not.
[[nodiscard]] bool has_prefix_form(std::span<const Bytes> words);
// The command begins at ConsistencyPrefix::size, if there is one.
[[nodiscard]] Result<ConsistencyPrefix> parse_prefix(std::span<const Bytes> words);

}  // namespace keel
