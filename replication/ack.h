// SPDX-License-Identifier: BSD-3-Clause
//
// A replica's acknowledgement. Redis, Valkey and older releases ignore the pairs that they do not know.
//
//     REPLCONF ACK <offset> [FACK <offset>] [EPOCH <epoch>] [LEASE 1] [HEARTBEAT 1] [ECHO <requests>] [QUEUED <bytes>]
//     REPLCONF ACK 0 keel-archived <unix ms>                 from a backup
//
// On the wire, <offset> covers only what has been applied. Ack::offset is that plus QUEUED.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "protocol/base/bytes.h"

namespace keel::repl {

struct Ack {
    std::uint64_t offset = 0;
    std::optional<std::uint64_t> on_disk{};  // how much of it is fsynced; none: the replica has no AOF
    std::uint64_t epoch = 0;                 // in which it counts; 0: the replica does not vote
    bool promises_lease = false;             // lease_promise.h
    bool wants_heartbeat = false;            // `consistency-election-timeout`
    std::string echo_requests{};             // freshness.h
    std::int64_t archived_ms = 0;            // the newest time that a backup can restore; 0: none
    std::uint64_t queued_bytes = 0;  // the end of `offset` that is in the backlog and the AOF, but not applied yet

    // The whole command.
    [[nodiscard]] std::string request() const;
    // Takes the arguments after ACK. None if the offset is not valid.
    [[nodiscard]] static std::optional<Ack> parse(std::span<const Bytes> arguments);
};

// Appends to a list that is separated by commas. Drops malformed requests, and those that would make the list too long.
void add_echo_requests(std::string& list, Bytes requests);

}  // namespace keel::repl
