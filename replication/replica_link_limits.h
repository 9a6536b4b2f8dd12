// SPDX-License-Identifier: BSD-3-Clause
//
// The constants that the source files of ReplicaLink share.
#pragma once

#include <cstddef>
#include <cstdint>

namespace keel::repl {

inline constexpr std::int64_t kSecond = 1'000'000;
inline constexpr std::size_t kMaxLine = std::size_t{16} * 1024;

}  // namespace keel::repl
