// SPDX-License-Identifier: BSD-3-Clause
//
// Keyspace notifications.
#pragma once

#include <cstdint>

namespace keel {

// Classes of keyspace events, and where they go.
enum NotifyFlag : std::uint32_t {
    kNotifyKeyspace = 1U << 0,  // K
    kNotifyKeyevent = 1U << 1,  // E
    kNotifyGeneric = 1U << 2,   // g
    kNotifyString = 1U << 3,    // $
    kNotifyList = 1U << 4,      // l
    kNotifySet = 1U << 5,       // s
    kNotifyHash = 1U << 6,      // h
    kNotifyZset = 1U << 7,      // z
    kNotifyExpired = 1U << 8,   // x
    kNotifyEvicted = 1U << 9,   // e
    kNotifyStream = 1U << 10,   // t
    kNotifyKeyMiss = 1U << 11,  // m, not in A
    kNotifyModule = 1U << 12,   // d
    kNotifyNew = 1U << 13,      // n, not in A
    // Channels with the members that a change was about, which only fields of hashes are: not in A.
    kNotifySubkeyspace = 1U << 14,       // S
    kNotifySubkeyevent = 1U << 15,       // T
    kNotifySubkeyspaceItem = 1U << 16,   // I
    kNotifySubkeyspaceEvent = 1U << 17,  // V
    kNotifyOverwritten = 1U << 18,       // o, not in A
    kNotifyTypeChanged = 1U << 19,       // c, not in A
    kNotifyArray = 1U << 20,             // a
    kNotifySubkeys = kNotifySubkeyspace | kNotifySubkeyevent | kNotifySubkeyspaceItem | kNotifySubkeyspaceEvent,
    kNotifyAll = kNotifyGeneric | kNotifyString | kNotifyList | kNotifySet | kNotifyHash | kNotifyZset |
                 kNotifyExpired | kNotifyEvicted | kNotifyStream | kNotifyModule | kNotifyArray  // A
};

struct Notifications {
    std::uint32_t keyspace_events = 0;  // NotifyFlag bits
};

}  // namespace keel
