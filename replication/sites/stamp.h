// SPDX-License-Identifier: BSD-3-Clause
//
// Stamps order all changes of a group. A version vector says which of them a site has.
#pragma once

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <compare>
#include <cstdint>
#include <limits>

#include "protocol/base/clock.h"

namespace keel::sites {

// Random, and new for each JOIN. Neither 0 nor kAnySite.
using SiteId = std::uint32_t;
inline constexpr SiteId kAnySite = std::numeric_limits<SiteId>::max();

// A hybrid logical clock: nanoseconds since 1970, but above every time that the site has seen.
using Time = std::uint64_t;
inline constexpr Time kTimePerMs = 1'000'000;
inline constexpr Time kMaxTime = Time{1} << 63;

[[nodiscard]] constexpr UnixMs ms_of(Time time) { return static_cast<UnixMs>(time / kTimePerMs); }
[[nodiscard]] constexpr Time time_of(UnixMs ms) {
    return static_cast<Time>(std::clamp<UnixMs>(ms, 0, ms_of(kMaxTime))) * kTimePerMs;
}

// The changes of one record have the same stamp. The default value precedes all others.
struct Stamp {
    Time time = 0;
    SiteId site = 0;

    // Follows every stamp of that time.
    [[nodiscard]] static constexpr Stamp end_of(Time time) { return {time, kAnySite}; }
    [[nodiscard]] bool is_set() const { return time != 0; }
    auto operator<=>(const Stamp&) const = default;  // NOLINT(modernize-use-nullptr): generated code
};

class VersionVector {
  public:
    // 0 for an unknown site.
    [[nodiscard]] Time of(SiteId site) const {
        const auto* const found = std::ranges::find(stamps_, site, &Stamp::site);
        return found == stamps_.end() ? 0 : found->time;
    }
    [[nodiscard]] bool covers(const Stamp& stamp) const { return stamp.time <= of(stamp.site); }
    [[nodiscard]] bool covers(const VersionVector& other) const {
        return std::ranges::all_of(other.stamps_, [this](const Stamp& stamp) { return covers(stamp); });
    }
    void raise(const Stamp& stamp) {
        auto* const found = std::ranges::find(stamps_, stamp.site, &Stamp::site);
        if (found == stamps_.end()) return stamps_.push_back(stamp);
        found->time = std::max(found->time, stamp.time);
    }
    void raise(const VersionVector& other) {
        for (const Stamp& stamp : other.stamps_) raise(stamp);
    }
    [[nodiscard]] const auto& stamps() const { return stamps_; }

  private:
    absl::InlinedVector<Stamp, 3> stamps_;
};

}  // namespace keel::sites
