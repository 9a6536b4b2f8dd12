// SPDX-License-Identifier: BSD-3-Clause
//
// Connections above `maxclients`, so that voters can elect a primary and replicate from it when a server is full.
//
// A voter is recognized only by its requests, after TLS and AUTH. So every connection above the limit is accepted as
// Reservation::pending, and Admission then makes it Reservation::voter or refuses it.
//
// Invariants:
//   1. There are at most kVoterConnections. They take no place of an ordinary client.
//   2. A new connection displaces an old one, so that clients cannot keep a voter out by filling the reserve.
//   3. A recognized voter is displaced only while such connections fill more than half of the reserve.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

namespace keel {

class Session;
class Sessions;
struct Stats;

class ReservedConnections {
  public:
    ReservedConnections(Sessions& sessions, Stats& stats, const Clock& clock)
        : sessions_(sessions), stats_(stats), clock_(clock) {}

    // Pending connections from an IP address that passes this check are displaced after all others.
    void set_voter_host_check(std::function<bool(Bytes)> check) { is_voter_host_ = std::move(check); }

    [[nodiscard]] std::size_t count() const { return entries_.size(); }
    void add(Session& session, std::uint32_t max_clients);
    void on_close(const Session& session);
    // Refuses the connections that have been pending for too long.
    void cron();

  private:
    struct Entry {
        Session* session;  // valid until on_close()
        std::int64_t accepted_us;
        bool is_from_voter_host;
    };

    [[nodiscard]] Session& choose_displaced() const;
    void refuse(Session& session);

    Sessions& sessions_;
    Stats& stats_;
    const Clock& clock_;
    std::function<bool(Bytes)> is_voter_host_;
    std::vector<Entry> entries_;  // the oldest first
};

}  // namespace keel
