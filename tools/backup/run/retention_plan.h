// SPDX-License-Identifier: BSD-3-Clause
//
// Decides which objects retention deletes. It only reads the archive.
//
// Invariants:
//   1. The last restorable state before the --keep period stays, however old it is. A server that returns empty after a
//      long outage therefore does not displace its data.
//   2. A state that replaces others has been downloaded and checked: that last state, and the retained time of each
//      day, week or month that loses a snapshot.
//   3. An object must be old by the server's clock and by this machine's. A timeline whose age cannot be read is kept,
//      and so is the last one.
//   4. A retained base that is unusable stays for its period, so that it can be repaired, and `verify` reports it.
//      The other shards' bases of that time stay with it.
#pragma once

#include "tools/backup/archive/catalog.h"
#include "tools/backup/run/retention_policy.h"

namespace keel::backup {

struct Deletion {
    const Timeline* timeline = nullptr;
    bool is_whole = false;
    Expiry expiry{};  // covers the objects to delete

    [[nodiscard]] static Deletion whole(const Timeline& timeline);
    // The timeline's retention record afterwards. It also covers what a shorter --keep has deleted earlier.
    [[nodiscard]] Expiry record() const;
    // Closing objects come before their parts, and bases before logs, so that what remains at any time is restorable.
    [[nodiscard]] Status for_each_object(const std::function<Status(const ObjectName&)>& visit) const;
    [[nodiscard]] std::int64_t object_count() const;
};

// The result points into the catalog, which also receives the defects that were found.
[[nodiscard]] Result<std::vector<Deletion>> plan_retention(Catalog& catalog, const RetentionPolicy& policy);

}  // namespace keel::backup
