// SPDX-License-Identifier: BSD-3-Clause
//
// The event of a change feed for a key whose cached copy or unsaved write a backing store has dropped. It directly follows
// the `del` for keyspace notifications, and replaces it in the feed: a consumer would take that for a deleted row.
#pragma once

#include "datatypes/command/events.h"

namespace keel {

inline constexpr Event kInvalidatedEvent{NotifyFlag{}, "invalidated"};

}  // namespace keel
