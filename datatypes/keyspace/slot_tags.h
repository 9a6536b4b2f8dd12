// SPDX-License-Identifier: BSD-3-Clause
//
// A hash tag for each slot, for names that must route to it. Stored keys contain these tags, so they never change.
#pragma once

#include "protocol/base/bytes.h"

namespace keel {

// Three letters or digits.
[[nodiscard]] Bytes tag_of_slot(unsigned slot);

}  // namespace keel
