// SPDX-License-Identifier: BSD-3-Clause
//
// Decides whether the stamps of this server follow its wall clock (replication/sites/stamp_clock.h).
//
// A clock that is wrong from the start looks like a long downtime. So a server whose clock is far beyond its newest record
// first asks the other sites, and takes no shared writes meanwhile:
//
//     checking ─ a site has about that time ─> the stamps follow the wall clock
//              ├─ all that answer are earlier ─> the stamps follow those sites, as after a jump
//              `─ none answers ─> alone: the same applies once one does, but a client's write makes it trust its clock
#pragma once

#include <cstdint>

#include "replication/sites/group.h"
#include "replication/sites/stamp_clock.h"
#include "server/sites/dependencies.h"

namespace keel::sites {

// What the frames of the other sites say about a wall clock that is ahead of this site's stamps.
struct ClockReports {
    UnixMs newest_ms = 0;     // of the stamps of the connected sites; 0 without any
    bool one_agrees = false;  // a site ignores a jump of its own to about the same time
    bool all_agree = false;
};

class SiteClock {
  public:
    explicit SiteClock(const Dependencies& deps);

    [[nodiscard]] UnixMs now_ms(const Group& group);
    // Periodically. `group` is null outside a group.
    void follow(const Group* group, const ClockReports& reports);

    [[nodiscard]] bool needs_check(const Group& group) const;
    // When the links begin. The other sites have until `end_us` to answer.
    void begin_check(const Group& group, std::int64_t end_us);
    [[nodiscard]] bool is_checking() const { return check_end_us_ != 0; }
    // Before a client's write to a shared key.
    void note_write(const Group& group) {
        if (is_alone_) trust_wall_clock(group);
    }
    // The ignored part of the wall clock, if there is evidence against it; otherwise 0.
    [[nodiscard]] std::int64_t jump_ms() const { return is_checking() || is_alone_ ? 0 : ignored_ms(); }
    // The part of the wall clock that now_ms() leaves out, as of its last call or that of follow().
    [[nodiscard]] std::int64_t ignored_ms() const { return clock_.ignored_ms(); }

  private:
    [[nodiscard]] std::int64_t max_jump_ms() const;
    void trust_wall_clock(const Group& group);
    UnixMs advance(const Group* group, UnixMs wall_ms, UnixMs confirmed_ms);

    const Dependencies& deps_;
    StampClock clock_;
    std::int64_t check_end_us_ = 0;
    bool is_unconfirmed_ = false;  // since begin_check()
    bool has_agreed_ = false;      // with another site, since the start
    bool is_alone_ = false;
    bool has_warned_ = false;
};

}  // namespace keel::sites
