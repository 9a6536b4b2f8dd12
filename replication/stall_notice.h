// SPDX-License-Identifier: BSD-3-Clause
//
// A primary's announcement that it will not respond for a while, as its replica sees it. It precedes work that a
// successor would have to repeat, so a failover would not help (server/sites/stall_announcer.h).
//
//     stream   | PING keel1 stall begin | GETACK | ... silence ... | the result | PING keel1 stall end |
//
// It excuses only a silence that begins soon afterwards, because the end is missing if the primary was replaced.
#pragma once

#include <cstdint>
#include <optional>

namespace keel::repl {

class StallNotice {
  public:
    // The primary starts its work within this time, or sends the end.
    static constexpr std::int64_t kLifetimeUs = 6'000'000;

    void set(bool is_announced, std::int64_t now_us) {
        received_us_ = is_announced ? std::optional{now_us} : std::nullopt;
    }
    [[nodiscard]] bool excuses_silence_since(std::int64_t heard_us) const {
        constexpr std::int64_t kMaxDelayUs = 1'000'000;
        return received_us_ && heard_us - *received_us_ < kLifetimeUs + kMaxDelayUs;
    }

  private:
    std::optional<std::int64_t> received_us_;
};

}  // namespace keel::repl
