// SPDX-License-Identifier: BSD-3-Clause
//
// One server, or one other Sentinel, that a Sentinel watches: when it last answered, and what it said.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "replication/position.h"
#include "sentinel/server_report.h"

namespace keel::sentinel {

// What it is asked. The answer comes back with it.
enum class Question : std::uint8_t {
    ping,
    info,
    hello,     // PUBLISH: no answer is wanted
    opinion,   // SENTINEL IS-MASTER-DOWN-BY-ADDR
    order,     // SLAVEOF and what goes with it
    handover,  // FAILOVER
    rights     // whether it would take an order
};

// An answer, as far as anybody looks at it.
struct Answer {
    bool is_error = false;
    std::string text;
    std::int64_t number = 0;
    std::vector<Answer> all;
};

struct Watched {
    enum class Kind : std::uint8_t { primary, replica, sentinel };
    // Of a replica while a failover moves it to the new primary.
    enum class Turn : std::uint8_t { none, told, syncs, done };

    std::uint64_t number = 0;  // as the host knows it
    Kind kind = Kind::replica;
    repl::Address address;
    std::string id;  // of a Sentinel

    bool is_connected = false;
    std::int64_t connected_us = 0;
    std::int64_t good_us = 0;        // last answer that says it serves, or will soon
    std::int64_t replied_us = 0;     // last answer to a PING, whatever it said
    std::int64_t unanswered_us = 0;  // since then a PING waits for a good answer; 0: none does
    std::int64_t pinged_us = 0;
    std::int64_t greeted_us = 0;
    bool is_down = false;  // for this Sentinel (s_down)
    std::int64_t down_us = 0;
    std::string refusal;  // what it said to the last command that it does not let this Sentinel use
    bool was_told_to_end_script = false;

    // A server.
    ServerReport report;
    std::string info;          // that report, as it came
    std::int64_t info_us = 0;  // when; 0: there is none
    std::int64_t info_asked_us = 0;
    std::int64_t role_us = 0;     // since then it has this role and this primary
    std::int64_t loading_us = 0;  // since then it answers that it loads its data; 0: it does not
    bool has_followed = false;    // since it led last, if it did: its data has the group's id
    bool was_promoted = false;    // it followed, and leads now without a restart: somebody has chosen it
    bool was_primary = false;     // until another one took its place, before the eyes of this Sentinel
    std::int64_t ordered_us = 0;  // the last order, or its answer: a report from before says nothing of it
    Turn turn = Turn::none;

    // Another Sentinel.
    std::int64_t heard_us = 0;  // a hello of it
    std::int64_t met_us = 0;    // the first one
    bool was_reached = false;
    std::int64_t asked_us = 0;
    std::int64_t said_us = 0;
    bool says_down = false;
    std::string vote;
    std::uint64_t vote_epoch = 0;
};

// As Redis names it in events: "slave", for instance.
[[nodiscard]] Bytes kind_name(Watched::Kind kind);
// "10.0.0.1:6379", "[::1]:6379"
[[nodiscard]] std::string with_port(const repl::Address& address);

}  // namespace keel::sentinel
