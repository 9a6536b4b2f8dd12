// SPDX-License-Identifier: BSD-3-Clause
//
// A session's part in the Share of its user (server/core/shares.h). A request only increments the session's own counters.
// The share takes the differences when it needs them.
#pragma once

#include <cstdint>

namespace keel {

class Share;

struct UserUsage {
    std::uint64_t requests = 0;
    std::uint64_t cpu_ns = 0;
    std::uint64_t bytes_in = 0;
    std::uint64_t bytes_out = 0;

    // Adds `now` less `before`.
    void add_difference(const UserUsage& now, const UserUsage& before) {
        requests += now.requests - before.requests;
        cpu_ns += now.cpu_ns - before.cpu_ns;
        bytes_in += now.bytes_in - before.bytes_in;
        bytes_out += now.bytes_out - before.bytes_out;
    }
};

struct SessionShare {
    Share* of = nullptr;               // null unless the session is a connection
    UserUsage counted;                 // the session's counters when they were last added to the share
    std::uint64_t charged_cpu_ns = 0;  // likewise, when its ceilings were last charged
    std::uint64_t charged_output = 0;  // Session::output_end()
    std::uint64_t ticket = 0;          // its place among the throttled sessions, until a request has run; 0: none
    bool is_connection = false;        // it counts for `connections`
    bool is_shard_link = false;        // it carries the requests of many users, so it never waits for one of them
};

}  // namespace keel
