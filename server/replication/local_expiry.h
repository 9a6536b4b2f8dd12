// SPDX-License-Identifier: BSD-3-Clause
//
// Expires the keys that clients of a writable replica have given a TTL. The primary does not know them, and sends no DEL.
#pragma once

#include <cstddef>
#include <map>

#include "server/replication/dependencies.h"
#include "server/session/key_spot.h"

namespace keel {

class LocalExpiry {
  public:
    explicit LocalExpiry(const ReplicationDependencies& deps) : deps_(deps) {}

    // Remembers the changed keys that have a TTL.
    void track(const Effects& effects);
    void remove_expired();
    void clear() { keys_.clear(); }
    [[nodiscard]] std::size_t size() const { return keys_.size(); }

  private:
    const ReplicationDependencies& deps_;
    std::multimap<UnixMs, KeptKeySpot> keys_;  // by expiry time; an entry may be outdated
};

}  // namespace keel
