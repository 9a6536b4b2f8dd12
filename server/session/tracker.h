// SPDX-License-Identifier: BSD-3-Clause
//
// What a session asked for with CLIENT TRACKING: the part of server/observers/tracking that lives and dies with the
// session.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace keel {

// The invalidations in a session's output that its socket has not accepted. The session can be a redirect target.
struct InvalidationBacklog {
    std::size_t bytes = 0;        // an upper bound
    std::uint64_t flush_end = 0;  // output position after the last flush message that replaced invalidations
};

struct Tracker {
    bool broadcast = false;  // told of all keys below its prefixes, whether it read them or not
    bool opt_in = false;     // only what is read right after CLIENT CACHING YES is remembered
    bool opt_out = false;    // all but what is read right after CLIENT CACHING NO
    bool no_loop = false;    // not told of its own changes
    bool caching = false;    // CLIENT CACHING was said of the next command
    bool broken = false;     // whom it redirected to has gone
    std::uint64_t redirect = 0;  // id of the session that is told instead; 0: itself
    std::vector<std::string> prefixes;
    std::size_t bytes = 0;  // of the prefixes, for the session's memory
};

}  // namespace keel
