// SPDX-License-Identifier: BSD-3-Clause
//
// Ends the waits that a former primary, or one without a majority of its voters, may never complete. Their clients
// can then look for the successor.
//
//     no majority ───────────────────────────────> waits with WaitOptions::no_majority_error end
//     no majority, or demoted ─ `consistency-timeout` ─> replies that still wait for the local fsync become UNCERTAIN
//
// Not here: waits that end with the demotion itself (core/waiters.h); replies that wait for voters
// (clients/held_output.h).
#pragma once

#include <cstdint>

#include "server/core/service.h"

namespace keel {

struct ReplicationDependencies;

class StrandedClients final : public Service {
  public:
    StrandedClients(Services& services, const ReplicationDependencies& deps) : Service(services), deps_(deps) {
        set_enabled(false);  // it has only periodic work
    }

    void cron() override;

  private:
    void expire_unsynced_replies();

    const ReplicationDependencies& deps_;
    bool was_serving_ = false;
    std::uint64_t aof_end_ = 0;  // when this server stopped serving; 0: no reply waits for it
    std::int64_t stopped_us_ = 0;
};

}  // namespace keel
