// SPDX-License-Identifier: BSD-3-Clause
//
// In a store of hashes, a row also has three columns. A client's write sets one of the first two to its version, and an
// application updates the third with SQL.
#pragma once

#include <array>
#include <bitset>

#include "tests/server/stores/sim/run.h"

namespace keel::stores::model {

constexpr std::size_t kApplicationColumn = 2;
using Columns = std::array<std::uint32_t, kApplicationColumn + 1>;  // 0: NULL

// A row of a load or of a batch.
struct RowImage {
    Columns columns{};
    std::bitset<kApplicationColumn + 1> changed{};  // all of them replace the row
    bool is_delete = false;
    bool may_replace = false;  // for the checks: a client has deleted the key since it was clean
};

}  // namespace keel::stores::model
