// SPDX-License-Identifier: BSD-3-Clause
//
// What scripting uses of the rest of the server.
#pragma once

#include "server/core/core_services.h"

namespace keel {

struct DebugSwitches;
class Monitors;
namespace script {
class Host;
}

namespace script {

struct Dependencies : CoreServices {
    const DebugSwitches& debug;
    Monitors& monitors;
    Host& host;
};

}  // namespace script

}  // namespace keel
