// SPDX-License-Identifier: BSD-3-Clause
//
// The hot keys of the dashboard, by CPU time. Unlike HOTKEYS, it needs no command to start it, and its cost does not
// grow with the load: it samples only the first commands after each tick of the periodic tasks, and only while a
// dashboard polls.
//
// Invariants:
//   1. The result covers the current window and the one before it, so that a key that has cooled down disappears.
//   2. Memory is bounded: TopKeys limits the number of keys, and longer names are truncated.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "datatypes/command/registry.h"
#include "server/metrics/top_keys.h"

namespace keel {

class HotKeySampler {
  public:
    struct HotKey {
        int db;
        std::string name;
        bool is_truncated;
        double share;  // of the sampled CPU time
    };

    // Starts sampling, or keeps it running.
    void keep_alive(std::int64_t now_us);
    // Periodically. is_sampling() may change.
    void tick(std::int64_t now_us);
    [[nodiscard]] bool is_running() const { return stop_us_ != 0; }
    [[nodiscard]] bool is_sampling() const { return commands_left_ != 0; }
    // Only while is_sampling(), which may change.
    void sample(const Command& command, std::span<const Bytes> arguments, int db, std::uint64_t took_ns);

    // The hottest first.
    [[nodiscard]] std::vector<HotKey> hottest(std::size_t count) const;

  private:
    // Both get every sample, and are cleared in turn. A key is its database number, followed by its name.
    TopKeys older_;
    TopKeys newer_;
    KeyList keys_;
    std::int64_t stop_us_ = 0;
    std::int64_t rotate_us_ = 0;
    std::uint32_t commands_left_ = 0;
};

}  // namespace keel
