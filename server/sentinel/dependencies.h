// SPDX-License-Identifier: BSD-3-Clause
//
// What Sentinel mode uses of the rest of the server.
#pragma once

#include <memory>

#include "conf/settings_view.h"
#include "protocol/base/clock.h"

namespace keel {

class Config;
class Dialer;
class Poller;
class PubSub;
class Random;
class SentinelNode;
class Waiters;

// All references are borrowed, and outlive their users. `sentinel` is null in the other modes.
struct SentinelDependencies {
    Config& config;
    const SettingsView& settings;
    const Clock& clock;
    Random& random;
    Poller& poller;
    Dialer& dialer;
    Waiters& waiters;
    PubSub& pubsub;
    const std::unique_ptr<SentinelNode>& sentinel;
};

}  // namespace keel
