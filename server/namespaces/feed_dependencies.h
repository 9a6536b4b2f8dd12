// SPDX-License-Identifier: BSD-3-Clause
//
// What the change feeds use of the server.
#pragma once

#include <functional>

#include "conf/settings_view.h"

namespace keel {

class Clock;
class CommandStream;
class Effects;
class Keyspace;
class Loading;
struct Role;

struct FeedDependencies {
    const SettingsView& settings;
    const Clock& clock;
    Keyspace& keyspace;
    Effects& effects;
    const Role& role;
    const Loading& loading;
    CommandStream& stream;
    std::function<bool(unsigned slot)> owns_slot;  // this node or its primary; only in cluster mode
    std::function<bool()> is_far_over_maxmemory;
};

}  // namespace keel
