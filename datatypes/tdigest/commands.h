// SPDX-License-Identifier: BSD-3-Clause
//
// Shared by commands.cpp and query_commands.cpp.
#pragma once

#include <absl/container/inlined_vector.h>

#include "datatypes/command/registry.h"

namespace keel::tdigest {

inline constexpr ErrorText kMissingKey{"ERR T-Digest: key does not exist"};

using Numbers = absl::InlinedVector<double, 8>;
using NumberParser = Result<double> (*)(Bytes);

Result<Numbers> parse_numbers(std::span<const Bytes> arguments, NumberParser parse);

void add_query_commands(Registry& registry);

}  // namespace keel::tdigest
