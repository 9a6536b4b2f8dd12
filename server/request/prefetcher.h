// SPDX-License-Identifier: BSD-3-Clause
//
// Prefetches the memory that the requests of a batch will touch. Each step reads what the previous one has prefetched, so take
// each step for the whole batch, in this order.
#pragma once

#include <cstdint>

#include "datatypes/keyspace/keys_ahead.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

class Prefetcher {
  public:
    explicit Prefetcher(Keyspace& keyspace) : keyspace_(keyspace) {}

    void want_key(const Call& call, const Session& session) {
        if (call.first_key_at != 0) keys_ahead_.add(keyspace_.db(session.db_index).table(), call.first_key_hash);
    }
    // The entries of the first keys.
    void prefetch_keys();
    // The value, if it has members. Returns true if one of them is worth prefetching too.
    bool prefetch_value(Call& call, const Session& session);
    // That member's table line (stage 1), and the member (stage 2): the first that a hash command names, and the last argument
    // of other commands.
    static void prefetch_member(const Call& call, int stage);

  private:
    const Entry* entry_ahead(const Call& call, const Session& session);

    Keyspace& keyspace_;
    KeysAhead keys_ahead_;
    // The key whose value was prefetched last. The entry is valid only while no command runs.
    std::uint64_t fetched_value_ = 0;
    const Entry* fetched_entry_ = nullptr;
};

}  // namespace keel
