// SPDX-License-Identifier: BSD-3-Clause
//
// Turns notifications into STORE INVALIDATE. A payload is a key without its prefix; an empty one means all keys.
// PostgreSQL does not repeat notifications, so the whole store is invalidated after either connection was restored.
#pragma once

#include <stop_token>

#include "tools/store/config.h"

namespace keel::connector {

void run_listener(const Endpoint& server, const StoreConfig& store, const std::stop_token& stop);

}  // namespace keel::connector
