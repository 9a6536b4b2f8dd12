// SPDX-License-Identifier: BSD-3-Clause
//
// The objects of one timeline that retention no longer needs: all before a base and its first log, except for some
// retained bases, each with the logs that make one time restorable.
//
//     base A                       base B (expired)     base C = before_base
//     log 1 | log 2 | (log 3) | (log 4) | (log 5) | log 6 = before_log | log 7
//     `- retained -´
#pragma once

#include <algorithm>

#include "tools/backup/archive/header.h"

namespace keel::backup {

struct Expiry {
    std::int64_t before_base = 0;
    std::int64_t before_log = 0;
    std::vector<RetainedBase> retained{};  // oldest first

    [[nodiscard]] bool covers(const ObjectName& name) const {
        return name.number < (name.kind == ObjectName::Kind::log ? before_log : before_base) &&
               std::ranges::none_of(retained, [&name](const RetainedBase& base) { return base.includes(name); });
    }
    bool operator==(const Expiry&) const = default;
};

}  // namespace keel::backup
