// SPDX-License-Identifier: BSD-3-Clause
//
// Runs eviction and active expiry, when the server's state allows them, and propagates the keys that they remove.
//
// Invariant: no key is removed while clients are paused or data is loading. A replica leaves expiry to its primary, and
// also eviction unless `replica-ignore-maxmemory` is off.
//
// Not here: which keys are evicted (datatypes/keyspace/evict.h), and which clients wait for memory (limit.h).
#pragma once

#include <cstdint>

#include "conf/settings_view.h"
#include "datatypes/keyspace/evict.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/core/executor.h"
#include "server/core/loading.h"
#include "server/core/role.h"
#include "server/memory/compaction.h"
#include "server/memory/limit.h"
#include "server/metrics/latency_monitor.h"
#include "server/metrics/stats.h"
#include "server/session/pause.h"
#include "server/session/sessions.h"

namespace keel {

class Reclaimer {
  public:
    struct Dependencies {
        const SettingsView& settings;
        const Clock& clock;
        Stats& stats;
        LatencyMonitor& latency;
        Keyspace& keyspace;
        Evictor& evictor;
        MemoryLimit& memory_limit;
        Compaction& compaction;
        Sessions& clients;
        Executor& executor;
        const Pause& pause;
        const Loading& loading;
        const Role& role;
    };
    explicit Reclaimer(const Dependencies& deps) : deps_(deps) {}

    // Evicts for a command that needs memory.
    Room make_room(const Call* call = nullptr);

    // Background tasks (server/core/scheduler.h): each runs one slice, and returns false if it had nothing to do.
    bool evict();
    [[nodiscard]] std::int64_t next_eviction_us(std::int64_t now_us) const;
    bool expire();
    [[nodiscard]] std::int64_t next_expiry_us(std::int64_t now_us) const;

    // The last slice did not bring the used memory below maxmemory.
    [[nodiscard]] bool is_evicting() const { return is_evicting_; }

  private:
    [[nodiscard]] bool may_evict() const;
    [[nodiscard]] bool may_expire() const;
    void finish_eviction(std::uint64_t started);

    const Dependencies deps_;
    bool is_evicting_ = false;
};

}  // namespace keel
