// SPDX-License-Identifier: BSD-3-Clause
//
// The first record that a server writes after it has loaded state is a restart record. If that state was too old, as
// after a restore from a backup, the records of the site fork there:
//
//     ── previous ─┬─ lost records, which some sites have
//                  `─ restart ── new records, which the other sites can accept
//
// A version vector cannot distinguish the branches, so sites also compare the restarts that are not yet stable.
#pragma once

#include <vector>

#include "replication/sites/wire.h"

namespace keel::sites {

struct Restart {
    Stamp stamp;
    Time previous = 0;       // of the site's record before it
    std::uint32_t hash = 0;  // of the restart record

    auto operator<=>(const Restart&) const = default;  // NOLINT(modernize-use-nullptr): generated code
};

// Sorted.
using Restarts = std::vector<Restart>;

inline void write_restarts(WireWriter& out, const Restarts& restarts) {
    out.varint(restarts.size());
    for (const Restart& restart : restarts) {
        out.stamp(restart.stamp);
        out.fixed(restart.previous);
        out.fixed(restart.hash);
    }
}

[[nodiscard]] inline Restarts read_restarts(WireReader& in) {
    Restarts restarts;
    for (std::uint64_t left = in.varint(); left > 0 && in.is_valid(); --left)
        restarts.push_back({in.stamp(), in.time(), in.fixed<std::uint32_t>()});
    in.require(std::ranges::is_sorted(restarts));
    return restarts;
}

// Whether a site that has these restarts, and the records of the restarted site up to `last`, is on another branch.
[[nodiscard]] inline bool has_bypassed(const Restart& restart, const Restarts& restarts, Time last, Time stable) {
    return last > restart.previous && restart.stamp.time > stable && !std::ranges::binary_search(restarts, restart);
}

}  // namespace keel::sites
