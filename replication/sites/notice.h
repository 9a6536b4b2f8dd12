// SPDX-License-Identifier: BSD-3-Clause
//
// What a site tells the others about itself. A notice travels as text in the complaint of a frame, so version 0.2.0
// shows it as the cause of a stopped link, and keeps merging.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"
#include "replication/sites/stamp.h"

namespace keel::sites {

struct Notice {
    bool is_full = false;           // it cannot free memory for further data
    bool wants_pause = false;       // it is short of memory, so a silent site should get no further records
    UnixMs jumped_to_ms = 0;        // its wall clock, while its StampClock ignores a jump
    std::vector<SiteId> cut_off{};  // the sites to which it sends no records

    // Nothing for an ordinary complaint.
    [[nodiscard]] static std::optional<Notice> parse(Bytes complaint);
    // Empty if there is nothing to tell.
    [[nodiscard]] std::string text() const;
    bool operator==(const Notice&) const = default;
};

}  // namespace keel::sites
