// SPDX-License-Identifier: BSD-3-Clause
//
// HotKeys: which keys take the server's time and the network's bytes (HOTKEYS). HOTKEYS START begins it; it watches commands
// until it is stopped or its time is over, and its figures stay until they are reset.
//
//     start() -> active: note() of each command -> stop() -> the figures stay -> reset()
//
// The time and the bytes of a command are divided among the keys that it names. A command without a key is not counted.
// Of a script only the call counts, with its keys; of a transaction each command.
//
// Always true: while it is stopped, no command comes here (CallRecorder).
#pragma once

#include <sys/resource.h>

#include <bitset>
#include <cstdint>
#include <optional>
#include <span>

#include "datatypes/command/registry.h"
#include "datatypes/keyspace/slot.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "server/metrics/top_keys.h"

namespace keel {

struct HotKeysWish {
    bool cpu = false;
    bool net = false;
    std::size_t shown = 10;          // keys by each of the two
    std::int64_t duration_ms = 0;    // 0: until it is stopped
    std::uint64_t sample_ratio = 1;  // one command in so many, by chance
    std::bitset<kSlotCount> slots;   // SLOTS; none: all
};

class HotKeys {
  public:
    // What was gathered. Times are in nanoseconds.
    struct Gathered {
        HotKeysWish wish;
        UnixMs started_ms;
        UnixMs stopped_ms = 0;     // 0: it goes on
        struct rusage before {};   // of the process, when it started
        std::uint64_t all_ns = 0;  // of all commands with keys, sampled or not
        std::uint64_t all_bytes = 0;
        std::uint64_t selected_ns = 0;  // of those in the selected slots
        std::uint64_t selected_bytes = 0;
        std::uint64_t sampled_ns = 0;  // of those that were also sampled
        std::uint64_t sampled_bytes = 0;
        TopKeys by_ns;  // of the sampled ones
        TopKeys by_bytes;
    };

    HotKeys(const Clock& clock, Random& random) : clock_(clock), random_(random) {}

    [[nodiscard]] bool active() const { return gathered_ && gathered_->stopped_ms == 0; }
    void start(const HotKeysWish& wish);
    void stop() { gathered_->stopped_ms = clock_.wall_ms(); }
    void reset() { gathered_.reset(); }
    // Its time is over: it has to be stopped.
    [[nodiscard]] bool overdue() const;
    // A command ran, while active.
    void note(const Command& command, std::span<const Bytes> words, std::uint64_t took_ns, std::uint64_t bytes);

    // Null before the first start, and after a reset.
    [[nodiscard]] const Gathered* gathered() const { return gathered_ ? &*gathered_ : nullptr; }

  private:
    const Clock& clock_;
    Random& random_;
    std::optional<Gathered> gathered_;
    bool selects_slots_ = false;
    KeyList found_;  // kept for its memory
};

}  // namespace keel
