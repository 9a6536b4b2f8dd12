// SPDX-License-Identifier: BSD-3-Clause
//
// The times that an archive can restore, and why it cannot restore others. It points into the catalog's spans.
//
// The archive has no notion of a shard. A cluster is restorable at a time when the timelines that cover that time own
// all assigned slots, each slot once. A time at which two timelines cover the same data is ambiguous, and refused.
#pragma once

#include "tools/backup/archive/catalog.h"
#include "tools/client/slots.h"

namespace keel::backup {

[[nodiscard]] client::Slots owned_slots(const SlotMap& map);
// "000001/log-0000000005 is missing", for the first few defects.
[[nodiscard]] std::string describe_defects(const Timeline& timeline);

class Coverage {
  public:
    // Restorable times of one span, during which its slots do not change.
    struct Window {
        const Span* span;
        TimeRange times;
        SlotMap slot_map;
        client::Slots slots;  // all, without a cluster
    };

    // With `only_timeline`, that timeline is treated as a standalone server.
    explicit Coverage(const Catalog& catalog, std::optional<std::int64_t> only_timeline = {});

    // One window for each shard, or none.
    [[nodiscard]] std::vector<const Window*> select(UnixMs time) const;
    // Sorted, and not adjacent.
    [[nodiscard]] const std::vector<TimeRange>& ranges() const { return ranges_; }
    [[nodiscard]] std::optional<UnixMs> latest_until(UnixMs time) const;
    // Ignores times in the future that a wrong clock of the server has left in an older timeline.
    [[nodiscard]] std::optional<UnixMs> newest() const;
    // Why a timeline that was being written at this time cannot restore it.
    [[nodiscard]] std::optional<std::string> obstacle(UnixMs time) const;
    // For any time that is not restorable.
    [[nodiscard]] std::string explain(UnixMs time) const;
    // "nearest restorable times: A, B"
    [[nodiscard]] std::string nearest_text(UnixMs time) const;

  private:
    [[nodiscard]] bool applies(const Exclusion& exclusion) const {
        return is_whole_archive_ || exclusion.reason != Exclusion::Reason::migration;
    }
    void add_windows(const Span& span);
    void compute_ranges();
    [[nodiscard]] std::optional<std::string> find_overlap(UnixMs time) const;
    [[nodiscard]] bool is_superseded(const Timeline& timeline, UnixMs time) const;
    [[nodiscard]] std::optional<std::string> explain_timeline(const Timeline& timeline, UnixMs time) const;

    bool is_whole_archive_;
    std::vector<const Timeline*> timelines_;  // newest first
    std::vector<Window> windows_;             // in the same order
    std::vector<TimeRange> ranges_;
};

}  // namespace keel::backup
