// SPDX-License-Identifier: BSD-3-Clause
//
// Where the writes of a script go: the argument of redis.set_repl().
#pragma once

#include <cstdint>

namespace keel {

enum class Propagation : std::uint8_t { none = 0, aof = 1, replicas = 2, all = 3 };

[[nodiscard]] constexpr bool includes(Propagation set, Propagation one) {
    return (static_cast<unsigned>(set) & static_cast<unsigned>(one)) != 0;
}

}  // namespace keel
