// SPDX-License-Identifier: BSD-3-Clause
//
// The id of a voter group: 24 random hexadecimal digits, 8 zeros, and the epoch in which the group was founded.
//
// A group that replaces another one is founded in a later epoch than that one was. Their current epochs say nothing
// about their order, because the former voters can go on electing. Older releases choose 40 random digits.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>

#include "protocol/base/bytes.h"
#include "replication/voters.h"

namespace keel::repl {

inline constexpr std::size_t kRandomGroupDigits = 24;
inline constexpr std::uint64_t kMaxFoundingEpoch = std::numeric_limits<std::uint32_t>::max();

[[nodiscard]] inline std::string make_group_id(Bytes random_id, std::uint64_t epoch) {
    return fmt::format("{}{:016x}", random_id.substr(random_id.size() - kRandomGroupDigits),
                       std::min(epoch, kMaxFoundingEpoch));
}

// 0 if the id does not have it.
[[nodiscard]] inline std::uint32_t founding_epoch(Bytes group_id) {
    std::uint64_t epoch = 0;
    const bool has_epoch = group_id.size() > kRandomGroupDigits &&
                           read_epoch(group_id.substr(kRandomGroupDigits), epoch) && epoch <= kMaxFoundingEpoch;
    return has_epoch ? static_cast<std::uint32_t>(epoch) : 0;
}

}  // namespace keel::repl
