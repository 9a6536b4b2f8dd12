// SPDX-License-Identifier: BSD-3-Clause
//
// ResultMeter: stops a command that copies elements into a result or into scratch space when they no longer fit in
// `memory-limit`. The size of such a result is not known in advance, so the meter looks at the free memory as it grows.
//
//     ResultMeter meter{cx};
//     each([&](Bytes element) { return meter.add(element.size()) && copy(element); });
//     KEEL_TRY(meter.status());                         // before anything is changed or replied
//
// Invariants:
//   1. A command from the primary or the AOF has the higher limit of a LoadRoom, whose error stops the replica or the load.
//      In a replayed script, which could ignore that error, it has none.
//   2. A refusal is final.
//   3. A meter keeps no reference to the Context, so a sliced command may keep it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>

#include "datatypes/command/slicer.h"

namespace keel {

class LoadRoom;
struct Memory;

// A result that is propagated instead of its command is copied so many times: into the arguments, and into the stream.
inline constexpr std::size_t kPropagatedCopies = 2;

class ResultMeter {
  public:
    // Between slices, the read budget pauses a command that finds the pool full. The meter only bounds what one slice takes.
    enum class Pace : std::uint8_t { at_once, sliced };

    // Without a limit.
    ResultMeter() = default;
    explicit ResultMeter(const Context& cx, Pace pace = Pace::at_once) : pace_(pace) {
        if (cx.caller->is_obeyed || cx.args.logged()) [[unlikely]] {
            if (cx.caller->in_script) return;
            replay_settings_ = &cx.settings.memory;
        }
        unchecked_bytes_ = PoolRoom::kMinRequestBytes;
    }

    // Call it before `bytes` are allocated. `later_bytes` will be needed as well, to finish the result so far.
    [[nodiscard]] bool add(std::size_t bytes, std::size_t later_bytes = 0) {
        unchecked_bytes_ -= static_cast<std::int64_t>(bytes) + kElementBytes;
        if (unchecked_bytes_ >= 0) [[likely]]
            return true;
        return check(bytes, later_bytes);
    }
    [[nodiscard]] Status require(std::size_t bytes) { return add(bytes) ? Status{} : refusal(); }

    [[nodiscard]] bool has_refused() const { return has_refused_; }
    [[nodiscard]] Status status() const { return has_refused_ ? refusal() : Status{}; }

  private:
    static constexpr std::int64_t kElementBytes = 16;

    bool check(std::size_t bytes, std::size_t later_bytes);
    [[nodiscard]] Status refusal() const;

    std::int64_t unchecked_bytes_ =
        std::numeric_limits<std::int64_t>::max();  // what may be added before the next check
    std::uint64_t overdrawn_bytes_ = 0;
    const Memory* replay_settings_ = nullptr;
    std::shared_ptr<LoadRoom> replay_room_;
    Pace pace_ = Pace::at_once;
    bool has_refused_ = false;
};

enum class PopOrder : std::uint8_t { first, last, random };

Status check_counted_pop(const Context& cx, const Entry& entry, std::uint64_t count, PopOrder order);

// Refuses to pop `count` elements whose reply does not fit: the client would be closed, and the elements lost.
inline Status check_pop(const Context& cx, const Entry& entry, std::int64_t count, PopOrder order) {
    if (count <= 1) [[likely]]
        return {};
    return check_counted_pop(cx, entry, static_cast<std::uint64_t>(count), order);
}

}  // namespace keel
