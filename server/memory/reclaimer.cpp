// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/reclaimer.h"

#include <algorithm>

#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "server/core/scheduler.h"
#include "server/metrics/cycle_clock.h"

namespace keel {

bool Reclaimer::may_evict() const {
    if (deps_.pause.active() || deps_.loading.active()) return false;
    return !deps_.role.is_replica || !deps_.settings.replication.ignore_maxmemory;
}

Room Reclaimer::make_room(MemoryLimit& limit, bool is_oversized) {
    if (!may_evict()) return Room::enough;
    if (is_oversized) return Room::none;
    // Eviction is paused. WriteGate holds back the writes, and nothing else has to wait for the snapshot.
    if (deps_.keyspace.views.is_buffer_full && limit.evictor().may_evict()) return Room::enough;
    const std::uint64_t started = CycleClock::ticks();
    const Room room = limit.ask();
    finish_eviction(limit.evictor(), started);
    return room;
}

void Reclaimer::wake(std::uint64_t session_id) {
    Session* const session = deps_.clients.find(session_id);
    if (session != nullptr && session->parked == Parked::room) deps_.clients.wake(*session);
}

void Reclaimer::wake_all(MemoryLimit& limit) {
    limit.wake_all([this](std::uint64_t id) { wake(id); });
}

bool Reclaimer::evict(MemoryLimit& limit) {
    limit.stop_evicting();
    // Evicted keys would only move into a full buffer. Without eviction, as after a demotion, no client waits for it.
    if (deps_.keyspace.views.is_buffer_full || !may_evict()) {
        if (!limit.anyone_waits()) return false;
        wake_all(limit);
        return true;
    }
    if (!(limit.anyone_waits() || limit.evictor().over_limit() || limit.exceeded())) return false;
    const std::uint64_t started = CycleClock::ticks();
    limit.work();
    finish_eviction(limit.evictor(), started);
    limit.wake([this](std::uint64_t id) { wake(id); });
    return true;
}

void Reclaimer::finish_eviction(Evictor& evictor, std::uint64_t started) {
    deps_.compaction.owe(evictor.take_freed_bytes());
    deps_.executor.drain_effects();
    deps_.latency.note("eviction-cycle", started, deps_.settings.latency.monitor_threshold_ms, deps_.clock);
}

bool Reclaimer::may_expire() const {
    return deps_.keyspace.active_expire && !deps_.pause.active() && !deps_.loading.active() &&
           !deps_.settings.process.import_mode && !deps_.role.is_replica && !deps_.keyspace.views.is_buffer_full;
}

bool Reclaimer::expire() {
    constexpr std::int64_t kSliceUs = 250;
    Keyspace& keyspace = deps_.keyspace;
    const auto earliest = may_expire() ? keyspace.earliest_deadline() : std::nullopt;
    if (!earliest || *earliest > keyspace.now()) return false;
    const std::uint64_t started = CycleClock::ticks();
    static_cast<void>(keyspace.remove_due(keyspace.now(), deps_.clock, kSliceUs));
    deps_.executor.drain_effects();
    deps_.stats.loop.expire_ns += CycleClock::ns(CycleClock::ticks() - started);
    deps_.latency.note("expire-cycle", started, deps_.settings.latency.monitor_threshold_ms, deps_.clock);
    return true;
}

std::int64_t Reclaimer::next_expiry_us(std::int64_t now_us) const {
    const auto earliest = may_expire() ? deps_.keyspace.earliest_deadline() : std::nullopt;
    if (!earliest) return kNeverUs;
    const UnixMs now_ms = deps_.clock.wall_ms();
    if (*earliest <= now_ms && deps_.keyspace.views.delays_expiry) return now_us + 1000;
    return *earliest <= now_ms ? now_us : time_after_us(now_us, *earliest - now_ms);
}

}  // namespace keel
