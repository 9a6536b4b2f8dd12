// SPDX-License-Identifier: BSD-3-Clause
//
// Drains what a command did to all who care: the count of changes for save points, keyspace events, those who wait for
// keys, watch them, cache them or send them away, the log, and, as they come to be, replicas. The one place where the
// list of those stands.
#pragma once

#include "conf/settings_view.h"
#include "datatypes/command/effects.h"
#include "server/core/role.h"
#include "server/metrics/stats.h"

namespace keel {

class Blocking;
class CommandStream;
struct Call;
class FeedWriter;
class KeyEventSink;
class Keyspace;
class Replicator;
class Snapshots;
class Tracking;
class Watches;

class AfterCommand {
  public:
    AfterCommand(Effects& effects, Stats& stats, const SettingsView& settings, const Role& role)
        : effects_(effects), stats_(stats), settings_(settings), role_(role) {}

    void set_snapshots(Snapshots* snapshots) { snapshots_ = snapshots; }
    void set_replicator(Replicator* replicator) { replicator_ = replicator; }
    // While there are `feeds`, they write to the stream.
    void set_stream(CommandStream* stream, FeedWriter* feeds = nullptr) {
        stream_ = feeds == nullptr ? stream : nullptr;
        feeds_ = feeds;
    }
    void set_events(KeyEventSink* sink) { events_ = sink; }
    // Its hidden keys cause no keyspace notifications.
    void set_keyspace(const Keyspace* keyspace) { keyspace_ = keyspace; }
    void set_blocking(Blocking* blocking) { blocking_ = blocking; }
    void set_watches(Watches* watches) { watches_ = watches; }
    void set_tracking(Tracking* tracking) { tracking_ = tracking; }

    // What `call` did in the database `db`; null: keys went by themselves (expiry, eviction). Whether there was
    // somebody to tell, but for the log.
    bool drain(const Call* call = nullptr, int db = 0) { return !effects_.empty() && drain_all(call, db); }
    // Whether anything but the count of changes depends on what a simple command does.
    [[nodiscard]] bool has_observers() const;
    // drain() for a simple command while there are none.
    void drain_unobserved() {
        stats_.dirty += effects_.dirty();
        effects_.clear();
    }

  private:
    bool drain_all(const Call* call, int db);
    void tell_events(std::uint32_t wanted);

    Effects& effects_;
    Stats& stats_;
    const SettingsView settings_;
    const Role& role_;
    Snapshots* snapshots_ = nullptr;
    Replicator* replicator_ = nullptr;
    CommandStream* stream_ = nullptr;
    FeedWriter* feeds_ = nullptr;
    KeyEventSink* events_ = nullptr;
    const Keyspace* keyspace_ = nullptr;
    Blocking* blocking_ = nullptr;
    Watches* watches_ = nullptr;
    Tracking* tracking_ = nullptr;
};

}  // namespace keel
