// SPDX-License-Identifier: BSD-3-Clause
//
// The Sentinels whose hello messages name this server as the primary, for `min-sentinels-to-write`. A server that is partitioned
// or was replaced receives no such messages, and rejects writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

#include "protocol/base/bytes.h"

namespace keel {

class HeardSentinels {
  public:
    // A message on __sentinel__:hello. `here`: the address that its sender is connected to; `announced`: this server's own, if one is
    // set. Either may stand in the message.
    // After a silence of more than `max_lag_us`, a Sentinel counts again with its second message. The first may have
    // waited in the socket while this server was stalled and replaced.
    void note(Bytes message, const std::string& here, const std::string& announced, std::int64_t now_us,
              std::int64_t max_lag_us);
    [[nodiscard]] std::size_t count(std::int64_t since_us) const;

  private:
    struct Heard {
        std::int64_t confirmed_us;
        std::int64_t received_us;  // later than confirmed_us while a message is in doubt
    };

    std::unordered_map<std::string, Heard> heard_;  // by id
};

}  // namespace keel
