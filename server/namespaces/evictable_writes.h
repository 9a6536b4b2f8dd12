// SPDX-License-Identifier: BSD-3-Clause
//
// Counts and logs the QUORUM and STRONG writes that leave a key which eviction may delete.
//
//     before the request runs: note() keeps some of its keys ─ after it has written: check() looks at their TTLs
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conf/settings/consistency_level.h"
#include "conf/settings/memory.h"
#include "protocol/base/clock.h"
#include "server/core/footprint.h"

namespace keel {

class EvictableWrites {
  public:
    EvictableWrites(const Keyspace& keyspace, const Memory& settings, const Clock& clock)
        : keyspace_(keyspace), settings_(settings), clock_(clock) {}

    void note(const Session& session, Footprint& footprint);
    // True if the session's request has left such a key.
    [[nodiscard]] bool check(const Session& session);

  private:
    [[nodiscard]] EvictableKeys evictable_among(int db, Bytes key) const;

    const Keyspace& keyspace_;
    const Memory& settings_;
    const Clock& clock_;
    std::uint64_t session_id_ = 0;
    std::vector<std::pair<int, std::string>> keys_;
    std::optional<std::int64_t> logged_us_;
};

}  // namespace keel
