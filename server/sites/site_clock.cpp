// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/site_clock.h"

#include <cstdlib>

#include "conf/settings/sites.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/log.h"

namespace keel::sites {

namespace {

bool has_other_site(const Group* group, const auto& condition) {
    return group != nullptr && std::ranges::any_of(group->members(), [&](const Member& member) {
               return member.is_active() && &member != &group->self() && condition(member);
           });
}

bool has_other_site(const Group* group) {
    return has_other_site(group, [](const Member& /*member*/) { return true; });
}

}  // namespace

SiteClock::SiteClock(const Dependencies& deps)
    : deps_(deps), clock_(deps.clock.wall_ms(), deps.clock.steady_us() / 1000) {}

std::int64_t SiteClock::max_jump_ms() const {
    constexpr std::int64_t kMinMs = 1000;
    return std::max<std::int64_t>(deps_.settings.sites.max_clock_skew_ms, kMinMs);
}

UnixMs SiteClock::now_ms(const Group& group) {
    const UnixMs wall_ms = deps_.keyspace.now();
    return clock_.follows(wall_ms, max_jump_ms()) ? wall_ms : advance(&group, wall_ms, 0);
}

// A smaller error stops the links only briefly, and a quick restart should not delay writes.
bool SiteClock::needs_check(const Group& group) const {
    constexpr std::int64_t kMaxUncheckedMs = 60'000;
    return !has_agreed_ && has_other_site(&group) &&
           deps_.clock.wall_ms() - ms_of(group.newest()) > std::max(kMaxUncheckedMs, max_jump_ms());
}

void SiteClock::begin_check(const Group& group, std::int64_t end_us) {
    clock_ = {ms_of(group.newest()), deps_.clock.steady_us() / 1000};
    check_end_us_ = end_us;
    is_unconfirmed_ = true;
}

void SiteClock::follow(const Group* group, const ClockReports& reports) {
    const UnixMs wall_ms = deps_.clock.wall_ms();
    const bool has_waited = is_checking() && deps_.clock.steady_us() >= check_end_us_;
    const bool is_confirmed = is_unconfirmed_ ? reports.one_agrees : reports.all_agree;
    advance(group, wall_ms, is_confirmed ? wall_ms : reports.newest_ms);
    is_alone_ = (is_alone_ || has_waited) && reports.newest_ms == 0 && ignored_ms() != 0;
    if (has_waited || ignored_ms() == 0) check_end_us_ = 0;
    if (ignored_ms() == 0) is_unconfirmed_ = has_warned_ = false;
    if (jump_ms() == 0 || std::exchange(has_warned_, true)) return;
    log_warning("The clock has jumped ahead by {} s. Timestamps ignore that until the other sites confirm it",
                ignored_ms() / 1000);
}

void SiteClock::trust_wall_clock(const Group& group) {
    is_alone_ = is_unconfirmed_ = false;
    advance(&group, deps_.keyspace.now(), deps_.keyspace.now());
}

UnixMs SiteClock::advance(const Group* group, UnixMs wall_ms, UnixMs confirmed_ms) {
    // A jump of a clock that has never agreed with another site is more likely its correction, as after a boot.
    const auto agrees = [&](const Member& member) { return std::abs(wall_ms - ms_of(member.last)) <= max_jump_ms(); };
    has_agreed_ = has_agreed_ || has_other_site(group, agrees);
    const bool follows_jump = !has_other_site(group) || (!has_agreed_ && !is_unconfirmed_);
    confirmed_ms = follows_jump ? wall_ms : std::max(confirmed_ms, ms_of(group->newest()));
    return clock_.advance(wall_ms, deps_.clock.steady_us() / 1000, max_jump_ms(), confirmed_ms);
}

}  // namespace keel::sites
