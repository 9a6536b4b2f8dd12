// SPDX-License-Identifier: BSD-3-Clause
//
// What scripting uses of the rest of the server.
#pragma once

#include "conf/settings_view.h"
#include "protocol/base/clock.h"

namespace keel {

class AuditLog;
struct DebugSwitches;
class Executor;
class Loading;
class Monitors;
class Registry;
struct Role;
class Sessions;
struct Stats;
namespace script {
class Host;
}

namespace script {

// All references are borrowed, and outlive their users.
struct Dependencies {
    const SettingsView& settings;
    Stats& stats;
    Registry& registry;
    Sessions& clients;
    Executor& executor;
    const Role& role;
    Loading& loading;
    const DebugSwitches& debug;
    Monitors& monitors;
    AuditLog& audit;
    Host& host;
};

}  // namespace script

}  // namespace keel
