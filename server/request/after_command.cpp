// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/after_command.h"

#include "conf/settings/notifications.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/metrics/cycle_clock.h"
#include "server/namespaces/feed_writer.h"
#include "server/observers/blocking.h"
#include "server/observers/key_events.h"
#include "server/observers/tracking.h"
#include "server/observers/watches.h"
#include "server/replication/replicator.h"
#include "server/storage/command_stream.h"
#include "server/storage/snapshots.h"

namespace keel {

namespace {

// Not inlined: drain_all() keeps its registers for the case that no client listens.
[[gnu::noinline]] void clear_after_telling(Effects& effects) { effects.clear(); }

}  // namespace

bool AfterCommand::has_observers() const {
    return effects_.heard() || role_.is_replica || settings_.notifications.keyspace_events != 0 || blocking_->any() ||
           watches_->any() || tracking_->any() || tracking_->key_count() != 0 || keyspace_->changes.has_observers() ||
           feeds_ != nullptr;
}

bool AfterCommand::drain_all(const Call* call, int db) {
    Effects& effects = effects_;  // read once: the compiler cannot know that it stays
    stats_.dirty += effects.dirty();
    if (role_.is_replica) [[unlikely]] {
        if (!role_.is_applying && effects.dirty() != 0) replicator_->note_own_change(effects);
    }
    if (stream_ != nullptr) [[likely]] {
        if (effects.heard()) stream_->note(effects, call, db);
    } else if (feeds_ != nullptr) {
        feeds_->drain(call, db);
    }
    if (snapshots_ != nullptr && !effects.flushed_databases().empty()) [[unlikely]]
        snapshots_->note(effects);
    const std::uint32_t wanted = events_ == nullptr ? 0 : settings_.notifications.keyspace_events;
    const bool waited_for = blocking_ != nullptr && blocking_->any();
    const bool watched = watches_ != nullptr && watches_->any();
    const bool cached = tracking_ != nullptr && (tracking_->any() || tracking_->key_count() != 0);
    if (wanted == 0 && !waited_for && !watched && !cached) [[likely]] {
        effects.clear();
        return false;
    }
    const std::uint64_t started = CycleClock::ticks();
    if (wanted != 0) tell_events(wanted);
    if (watched) watches_->note(effects);
    if (cached) tracking_->note(effects);
    if (waited_for) blocking_->note(effects);
    clear_after_telling(effects);
    stats_.loop.record_ns += CycleClock::ns(CycleClock::ticks() - started);
    return true;
}

void AfterCommand::tell_events(std::uint32_t wanted) {
    const std::span<const Change> changes = effects_.changes();
    const std::span<const ChangedMembers> named = effects_.members();
    std::size_t next = 0;
    for (std::size_t i = 0; i < changes.size(); ++i) {
        std::span<const Bytes> members;
        if (next < named.size() && named[next].change == i) members = named[next++].names;
        const Change& change = changes[i];
        const bool is_hidden = keyspace_ != nullptr && keyspace_->is_hidden(change.key);
        if ((wanted & change.event.kind) != 0 && !is_hidden) events_->on_key_event(change.db, change.key, change.event, members);
    }
}

}  // namespace keel
