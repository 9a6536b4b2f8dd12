// SPDX-License-Identifier: BSD-3-Clause
//
// Turns expiry and eviction into effects: keyspace events, and a DEL for the AOF and the replicas.
#pragma once

#include <functional>
#include <utility>

#include "conf/settings/observation.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/metrics/latency_monitor.h"

namespace keel {

// Tells effects of keys that go by themselves, and the latency monitor how long it took to free them.
class RemovalEffects final : public KeyspaceListener {
  public:
    RemovalEffects(Effects& effects, LatencyMonitor& latency, const Latency& settings, const Clock& clock)
        : effects_(effects), latency_(latency), settings_(settings), clock_(clock) {}
    void on_expired(Database& db, const Entry& entry) override;
    void on_members_expired(Database& db, const Entry& entry, std::span<const Bytes> names) override;
    void on_emptied(Database& db, const Entry& entry) override;
    void on_evicted(Database& db, const Entry& entry) override;
    void on_removed() override;

    // Gets an expired entry right after its event was added to the effects. May be null.
    using LastValueReader = std::function<void(const Database&, const Entry&)>;
    void set_last_value_reader(LastValueReader reader) { last_value_reader_ = std::move(reader); }

  private:
    void begins(Bytes event);

    Effects& effects_;
    LatencyMonitor& latency_;
    const Latency& settings_;
    const Clock& clock_;
    LastValueReader last_value_reader_;
    Bytes removing_;             // the event that is under way
    std::uint64_t started_ = 0;  // since then
};

}  // namespace keel
