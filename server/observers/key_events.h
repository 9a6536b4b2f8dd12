// SPDX-License-Identifier: BSD-3-Clause
//
// Keyspace events: what happens to keys, published on channels named after the key and after the event.
//
//     SET user:1 x   in database 0     PUBLISH __keyspace@0__:user:1 set     (K in notify-keyspace-events)
//                                      PUBLISH __keyevent@0__:set user:1     (E)
//     HSET h f 1 gh 2                  PUBLISH __subkeyspace@0__:h hset|1:f,2:gh          (S)
//                                      PUBLISH __subkeyevent@0__:hset 1:h|1:f,2:gh        (T)
//                                      PUBLISH __subkeyspaceitem@0__:h<LF>f hset          (I, and so for gh)
//                                      PUBLISH __subkeyspaceevent@0__:hset|h 1:f,2:gh     (V)
//
// Lengths stand before names that may hold any byte. A key with a line feed has no channels of its fields (I): they could
// be those of another key.
//
// Which events are worth a message at all is decided before (server/request/after_command).
#pragma once

#include <string>

#include "conf/settings/notifications.h"
#include "datatypes/command/effects.h"
#include "server/observers/pubsub.h"

namespace keel {

// Takes keyspace events (notify-keyspace-events); the pub/sub part is one. `members`: those that the event is about, if
// clients listen to their events (Effects::tells_members).
class KeyEventSink {
  public:
    virtual ~KeyEventSink() = default;
    virtual void on_key_event(int db, Bytes key, Event event, std::span<const Bytes> members) = 0;
};

class KeyEvents final : public KeyEventSink {
  public:
    KeyEvents(PubSub& pubsub, const Notifications& settings) : pubsub_(pubsub), settings_(settings) {}
    void on_key_event(int db, Bytes key, Event event, std::span<const Bytes> members) override;

  private:
    void tell_members(int db, Bytes key, Event event, std::span<const Bytes> members);
    Bytes channel(Bytes prefix, int db, Bytes name, Bytes separator = {}, Bytes rest = {});

    PubSub& pubsub_;
    const Notifications& settings_;
    std::string channel_;  // kept for its memory
};

}  // namespace keel
