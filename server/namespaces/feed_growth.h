// SPDX-License-Identifier: BSD-3-Clause
//
// How a write grows a change feed, for the memory limits. Each change appends an event, so a command without `denyoom`
// can take memory too.
//
//     the write                                          at a limit   far above it, if the feed has a backlog
//     consumes a stream, or deletes whole keys           runs         runs: there is one event for each key
//     removes part of a value: HDEL, LPOP, LTRIM         runs         OOM: an event can be larger than what was removed
//     any other: EXPIRE, RENAME, JSON.TOGGLE             OOM          OOM
//
// When the feeds have filled `memory-limit`, only the consumers run.
// A script without flags counts as a removal from the keys that it declares, as it cannot be stopped once it has written.
//
// Not here: the refusals (namespace_limits.h for a namespace's limit, request/admission_checks.h for the server's).
#pragma once

#include <cstdint>

#include "conf/settings_view.h"
#include "server/core/footprint.h"

namespace keel {

class Namespace;

enum class FeedGrowth : std::uint8_t {
    none,      // never refused
    deletion,  // refused when the feeds have filled `memory-limit`
    removal,   // refused far above a limit
    update,    // refused at a limit
};

// For one of the keys of the step.
[[nodiscard]] FeedGrowth feed_growth(const Keyspace& keyspace, const Footprint::Step& step, const KeyPosition& key);
// The highest of all keys of the request.
[[nodiscard]] FeedGrowth feed_growth(const Keyspace& keyspace, Footprint& footprint);

[[nodiscard]] bool is_far_over_limit(const Namespace& space);
// Whether the consumers are behind in the stream that gets the events of this key.
[[nodiscard]] bool has_feed_backlog(const Database& db, Bytes key);

// Whether a write without `denyoom`, such as HDEL or HEXPIRE, may make a hash store the names that it shares with others.
// That can multiply its size, so such a write evicts at a limit, and gets OOM far above it.
[[nodiscard]] bool may_unshape(const Keyspace& keyspace, const Footprint::Step& step);
[[nodiscard]] bool may_unshape(const Keyspace& keyspace, Footprint& footprint);
// About how much those hashes grow, if each also gets an expiry time for a field.
[[nodiscard]] std::uint64_t bytes_to_unshape(const Keyspace& keyspace, Footprint& footprint);

// Whether the request does more than remove and acknowledge, with or without a feed.
[[nodiscard]] bool may_add_data(Footprint& footprint, const SettingsView& settings);

}  // namespace keel
