// SPDX-License-Identifier: BSD-3-Clause
//
// What every feature may use of the server. A directory that needs more extends it in its dependencies.h.
//
// Invariant: all references are borrowed, and outlive their users. Some are bound before their objects are constructed, so a
// constructor only stores them, unless its order in server/server.h allows more.
#pragma once

#include "conf/settings_view.h"
#include "protocol/base/clock.h"

namespace keel {

class AuditLog;
class Background;
class CommandStream;
class Config;
class Dialer;
class Effects;
class Executor;
class HeldReplies;
class Keyspace;
class LazyFree;
class Loading;
class OwnWrites;
class Pause;
class Poller;
class Random;
class Registry;
struct Role;
class Services;
class Sessions;
struct Stats;
class Waiters;

struct CoreServices {
    Config& config;
    const SettingsView& settings;
    const Clock& clock;
    Random& random;
    Stats& stats;
    Background& background;
    LazyFree& lazy_free;
    Poller& poller;
    Dialer& dialer;
    Keyspace& keyspace;
    Effects& effects;
    Registry& registry;
    Sessions& clients;
    HeldReplies& held_replies;
    Pause& pause;
    Executor& executor;
    Waiters& waiters;
    const Role& role;
    Loading& loading;
    AuditLog& audit;
    CommandStream& stream;
    Services& services;
    OwnWrites& own_writes;
};

}  // namespace keel
