// SPDX-License-Identifier: BSD-3-Clause
//
// When to invalidate client-side caches of a key that turns stale. Nothing else would, until it expires much later.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

namespace keel::stores {

class FreshnessTimers {
  public:
    void add(Bytes key, UnixMs due) {
        if (timers_.emplace(due, key).second) bytes_ += key.size() + kBytesPerTimer;
    }
    // Also takes keys early while they exceed `max_bytes`.
    [[nodiscard]] std::optional<std::string> take_due(UnixMs now, std::size_t max_bytes) {
        if (!has_due(now, max_bytes)) return std::nullopt;
        std::string key = std::move(timers_.extract(timers_.begin()).value().second);
        bytes_ -= key.size() + kBytesPerTimer;
        return key;
    }
    [[nodiscard]] bool has_due(UnixMs now, std::size_t max_bytes) const {
        return !timers_.empty() && (timers_.begin()->first <= now || bytes_ > max_bytes);
    }

  private:
    static constexpr std::size_t kBytesPerTimer = 80;
    std::set<std::pair<UnixMs, std::string>> timers_;
    std::size_t bytes_ = 0;
};

}  // namespace keel::stores
