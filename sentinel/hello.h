// SPDX-License-Identifier: BSD-3-Clause
//
// The hello message, which a Sentinel publishes every two seconds on the channel __sentinel__:hello of each server and
// sends to the other Sentinels. The format is that of Redis:
//
//     <ip>,<port>,<id>,<current epoch>,<group>,<primary's ip>,<primary's port>,<configuration epoch>
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/base/bytes.h"
#include "replication/position.h"

namespace keel::sentinel {

struct Hello {
    repl::Address from;
    std::string id;
    std::uint64_t epoch = 0;  // the sender's current epoch
    std::string group;
    repl::Address primary;
    std::uint64_t primary_epoch = 0;  // the configuration epoch

    [[nodiscard]] std::string text() const;
    // Returns nothing for a malformed message. Any client can publish one.
    [[nodiscard]] static std::optional<Hello> parse(Bytes text);
};

// A message that raises the epoch by more is ignored, so that no client can exhaust the epochs.
inline constexpr std::uint64_t kMaxEpochStep = std::uint64_t{1} << 32;

inline constexpr Bytes kHelloChannel = "__sentinel__:hello";

}  // namespace keel::sentinel
