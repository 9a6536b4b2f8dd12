// SPDX-License-Identifier: BSD-3-Clause
//
// Which client may begin to send a large argument. Its memory is taken before its command can ask for room, so close to
// maxmemory only a share of them is read at a time. The others stay in their sockets, in a queue:
//
//     under way: A 1 MB, B 1 MB        queue: C 2 MB <- D <- E        C begins when its argument fits in, or nothing is under way
//
// Invariants:
//   1. Clients begin in the order in which they asked, so that a large argument is not passed by many smaller ones.
//   2. The first in the queue waits for kPatienceMs at most. What is under way then comes slowly, and counts no more.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

namespace keel {

class UploadQueue {
  public:
    static constexpr std::int64_t kPatienceMs = 50;
    static constexpr std::int64_t kLongPatienceMs = 500;  // when the pool is short, so that a client would be closed

    // False: the client has to ask again, soon. `share`: bytes that may be under way together.
    bool may_begin(std::uint64_t client, std::size_t bytes, std::size_t share, std::int64_t now_ms,
                   std::int64_t patience_ms = kPatienceMs) {
        const auto place = std::find(queue_.begin(), queue_.end(), client);
        if (place != queue_.begin()) {
            if (place == queue_.end()) queue_.push_back(client);
            // The first one has something else to do, it seems.
            if (now_ms - first_since_ms_ > 20 * kPatienceMs) leave(queue_.front(), now_ms);
            return false;
        }
        const std::size_t counted = under_way_ - slow_;
        const bool fits = counted == 0 || counted + bytes <= share;
        if (!fits && queue_.empty()) {
            queue_.push_back(client);
            first_since_ms_ = now_ms;
        }
        if (!fits && now_ms - first_since_ms_ < patience_ms) return false;
        if (!fits) slow_ = under_way_;
        leave(client, now_ms);
        return true;
    }

    // The client has ended, or begins without having to ask.
    void leave(std::uint64_t client, std::int64_t now_ms) {
        if (queue_.empty()) return;
        if (queue_.front() == client) first_since_ms_ = now_ms;
        std::erase(queue_, client);
    }

    // The bytes that one client has under way were `before`, and are `now`.
    void changed(std::size_t before, std::size_t now) {
        under_way_ += now - before;
        slow_ = std::min(slow_, under_way_);
    }
    [[nodiscard]] std::size_t under_way() const { return under_way_; }

  private:
    std::deque<std::uint64_t> queue_;
    std::int64_t first_since_ms_ = 0;  // since when the first one is that
    std::size_t under_way_ = 0;
    std::size_t slow_ = 0;  // of these bytes
};

}  // namespace keel
