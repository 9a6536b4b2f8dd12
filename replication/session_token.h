// SPDX-License-Identifier: BSD-3-Clause
//
// A session token: for each shard that a client has used, the position that its later reads must include.
//
//     k1:3f9a01c2:b:2a4f80,k1:77d0e3b5:2:1c0      version, shard, epoch, offset; numbers are hexadecimal
//
// An epoch has one primary, so an epoch and an offset name one prefix of the stream on all servers of a group.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "replication/history.h"
#include "replication/voters.h"

namespace keel::repl {

class SessionToken {
  public:
    using Positions = std::map<std::string, LogEnd, std::less<>>;  // by shard
    static constexpr std::size_t kShardDigits = 8;
    static constexpr std::size_t kMaxShards = 1024;

    // Merges a token into this one. False if it is malformed, or the result has more than kMaxShards shards.
    [[nodiscard]] bool add(Bytes text);
    // Keeps the later position. `shard`: an id of which the first kShardDigits digits count.
    void raise(Bytes shard, const LogEnd& position);
    [[nodiscard]] std::optional<LogEnd> position_of(Bytes shard) const;
    [[nodiscard]] const Positions& positions() const { return positions_; }
    [[nodiscard]] std::string text() const;

  private:
    Positions positions_;
};

enum class Reach : std::uint8_t {
    reached,
    behind,  // this server may still get there
    lost,    // the position is not in this history, or in a part that it no longer lists
};
[[nodiscard]] Reach locate(const History& history, const LogEnd& position);

}  // namespace keel::repl
