// SPDX-License-Identifier: BSD-3-Clause
//
// How old this server's data can be at most, for MAXAGE. No two clocks are compared.
//
//     replica ── ACK ... ECHO <run id>@<own time> ──> primary: a majority confirms that it still leads
//        `<───────── record in the stream: echo <run id>@<own time> ─────────'
//
// The record follows every write that the primary had when the request was sent. So a replica that has applied it has all writes
// from before the time in it. Replicas of replicas send their requests up the chain. Requests are sent only on demand.
//
// Invariants:
//   1. Only a primary that was confirmed after a request arrived answers it. A deposed primary keeps no replica fresh.
//   2. A full resync can lead to older data, so it resets the time.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "replication/replica_link.h"
#include "replication/watermarks.h"

namespace keel::repl {

class Freshness {
  public:
    struct Dependencies {
        VoterGroup::Member& node;
        const VoterGroup::Host& host;
        Replicas& replicas;
        ReplicaLink& link;
        Watermarks& watermarks;
        const std::string& run_id;
        const Clock& clock;
    };
    explicit Freshness(const Dependencies& deps) : deps_(deps) {}

    // This server has all writes that were confirmed before this time, and those of the primary of that time.
    [[nodiscard]] std::int64_t fresh_us();
    // Has fresh_us() raised to this time or later, unless a recent request will do that.
    void request(std::int64_t since_us);

    // At the end of an event-loop iteration, before Watermarks::flush().
    void flush();
    // What the next acknowledgement carries as ECHO; empty: nothing.
    [[nodiscard]] std::string take_requests();
    void on_echo(Bytes requests);
    void reset() { fresh_us_ = kLongAgoUs; }

  private:
    struct Pending {
        std::string requests;
        Watermark needed;
    };
    void answer_confirmed();

    const Dependencies deps_;
    std::int64_t fresh_us_ = kLongAgoUs;
    std::int64_t requested_us_ = kLongAgoUs;
    bool is_wanted_ = false;
    std::string requests_;         // separated by commas
    std::deque<Pending> pending_;  // on the primary
};

}  // namespace keel::repl
