// SPDX-License-Identifier: BSD-3-Clause
//
// The lowest consistency level that a request may have: the highest level among the namespaces of its keys. A write never
// runs lower. A read does if its client has chosen a level.
//
// Not here: how a level is provided (server/request/consistency_gate.h).
#pragma once

#include <cstdint>

#include "conf/settings/consistency_level.h"
#include "server/core/footprint.h"

namespace keel {

// True if the simple command uses no key but its first.
[[nodiscard]] bool uses_only_first_key(const Call& call);

class NamespaceLevels {
  public:
    enum class Keys : std::uint8_t { written, all };

    explicit NamespaceLevels(const Keyspace& keyspace) : keyspace_(keyspace) {}

    // After the namespaces have changed.
    void update();
    // False if every request may be EVENTUAL. The others require it.
    [[nodiscard]] bool any() const { return any_; }

    // For a simple command. False means only: use required().
    [[nodiscard]] bool is_eventual(int db, const Call& call) const;
    [[nodiscard]] ConsistencyLevel required(Footprint& footprint, Keys keys) const;
    // Which keys count for the session's request.
    [[nodiscard]] static Keys keys_for(const Session& session);

  private:
    [[nodiscard]] ConsistencyLevel of_key(int db, Bytes key) const;
    [[nodiscard]] ConsistencyLevel of_flush(const Footprint::Step& step) const;

    const Keyspace& keyspace_;
    bool any_ = false;
};

}  // namespace keel
