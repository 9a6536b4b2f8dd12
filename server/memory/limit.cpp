// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/limit.h"

#include <algorithm>

#include "server/core/scheduler.h"

namespace keel {

namespace {
// Clients that go on in one turn: if there is no room for the later ones, they wait again.
constexpr std::size_t kWokenAtOnce = 64;
// In a full cache, each write has to evict about as much as the write before it has added. That takes less time than
// parking the client and parsing its pipeline again.
constexpr std::uint64_t kSmallExcessBytes = 16 * 1024;
constexpr int kKeysOfSmallExcess = 16;
}  // namespace

Room MemoryLimit::ask() {
    if (delays_writers_) return Room::coming;
    if (!evictor_.over_limit()) [[likely]]
        return awaits_indexes_ || closing_holes_() ? Room::coming : Room::enough;
    if (evictor_.waits_for_background()) {
        note(Room::coming);
        return Room::coming;
    }
    // Most of the work is for the end of the turn: the time of commands is that of all clients.
    const std::int64_t left_us = evictor_.slice_us() / 10 - spent_us_;
    const bool is_small = spent_us_ < evictor_.slice_us() && waiting_.empty() &&
                          evictor_.excess_bytes() <= kSmallExcessBytes && !closing_holes_();
    // A refusal is always decided again: an earlier command may have deleted a key, or given one a TTL.
    if (left_us <= 0 && !is_small && room_ != Room::none && evictor_.may_evict()) return Room::coming;
    const std::int64_t started_us = clock_.steady_us();
    const Room room = evictor_.make_room(left_us, is_small ? kKeysOfSmallExcess : 0);
    spent_us_ += std::max<std::int64_t>(clock_.steady_us() - started_us, 1);
    if (room_ == Room::none) room_ = room;
    note(room);
    return room == Room::enough && awaits_indexes_ ? Room::coming : room;
}

bool MemoryLimit::work() {
    spent_us_ = 0;
    room_ = evictor_.make_room(evictor_.slice_us() / 4);
    note(room_);
    is_evicting_ = room_ == Room::coming && evictor_.may_evict() && !evictor_.waits_for_background();
    if (delays_writers_ || (room_ == Room::enough && (awaits_indexes_ || closing_holes_()))) room_ = Room::coming;
    return is_evicting_;
}

std::int64_t MemoryLimit::next_work_us(std::int64_t now_us) const {
    if (is_evicting_) return now_us;
    return anyone_waits() ? now_us + 1000 : kNeverUs;  // the background thread is freeing
}

void MemoryLimit::wake(absl::FunctionRef<void(std::uint64_t session_id)> go_on) {
    if (room_ == Room::coming) return;
    const std::size_t many = std::min(waiting_.size(), kWokenAtOnce);
    for (std::size_t i = 0; i < many; ++i) {
        const std::uint64_t id = waiting_.front();
        waiting_.pop_front();
        go_on(id);
    }
}

void MemoryLimit::wake_all(absl::FunctionRef<void(std::uint64_t session_id)> go_on) {
    for (const std::uint64_t id : std::exchange(waiting_, {})) go_on(id);
}

void MemoryLimit::note(Room room) {
    if (room == Room::enough) {
        exceeded_us_ += current_exceeded_us();
        exceeded_since_us_.reset();
    } else if (!exceeded_since_us_) {
        exceeded_since_us_ = clock_.steady_us();
    }
}

}  // namespace keel
