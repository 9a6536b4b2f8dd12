// SPDX-License-Identifier: BSD-3-Clause
//
// What the admission checks (admission_table.h) receive and return.
#pragma once

#include <cstdint>
#include <utility>

#include "server/core/executor.h"
#include "server/core/footprint.h"

namespace keel::admission {

// Where a request comes from.
enum class Origin : std::uint8_t {
    client = 1U << 0,       // also when it is queued, and EXEC for all of its commands together
    busy_client = 1U << 1,  // during a slow script; it cannot wait
    exec = 1U << 2,         // one queued command, while EXEC runs; it cannot wait
    script = 1U << 3,       // one command of a script; it cannot wait
    resumed = 1U << 4,      // a blocked or sliced command that is about to run again
    replication = 1U << 5,  // the primary's stream; it cannot be refused
};
constexpr Origin operator|(Origin a, Origin b) {
    return static_cast<Origin>(static_cast<unsigned>(a) | static_cast<unsigned>(b));
}
constexpr bool includes(Origin set, Origin one) {
    return (static_cast<unsigned>(set) & static_cast<unsigned>(one)) != 0;
}

// After `wait`, the request passes all checks again. A check parks the session only for Origin::client.
enum class Verdict : std::uint8_t { pass, refuse, wait };

// One object serves all requests in turn.
struct Request {
    Request(const Keyspace& keyspace, Footprint::ScriptFlags script_flags)
        : footprint(keyspace, std::move(script_flags)) {}

    [[nodiscard]] const Call& call() const { return footprint.call(); }
    [[nodiscard]] const Command& command() const { return *call().command; }

    [[gnu::cold, gnu::noinline]] Verdict refuse(Error error) {
        refusal = Status{std::move(error)};
        return Verdict::refuse;
    }
    Verdict verdict_of(Status status) { return status ? Verdict::pass : refuse(std::move(status).error()); }
    Verdict verdict_of(Result<Ran> admitted) {
        if (!admitted) return refuse(std::move(admitted).error());
        return *admitted == Ran::parked ? Verdict::wait : Verdict::pass;
    }
    Verdict delay_stream(StreamWait reason) {
        stream_wait = reason;
        return Verdict::wait;
    }

    Footprint footprint;
    ScriptState* script = nullptr;  // for Origin::script
    // Eviction failed before the last request of Origin::client. Its commands rely on this, as they must not evict.
    bool is_out_of_memory = false;
    StreamWait stream_wait = StreamWait::none;  // after Verdict::wait, for Origin::replication
    Status refusal{};                           // after Verdict::refuse
};

}  // namespace keel::admission
